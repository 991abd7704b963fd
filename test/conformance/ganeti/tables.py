"""Prints, as JSON, what the tables of the Ganeti on this host say that it has. See tables.ts."""
import importlib
import json
import pkgutil
import sys

sys.path.insert(0, "/usr/share/ganeti/3.0")
from ganeti import cli, client, constants, opcodes, query
from ganeti.rapi import connector


def commands():
    for _, name, _ in pkgutil.iter_modules(client.__path__):
        if not name.startswith("gnt_"):
            continue
        module = importlib.import_module("ganeti.client." + name)
        aliases = getattr(module, "aliases", {})
        for verb in [*module.commands, *aliases]:
            _, args, options, _, _ = module.commands[aliases.get(verb, verb)]
            yield {
                "program": name.replace("_", "-"),
                "verb": verb,
                "least_args": sum(arg.min for arg in args),
                "most_args": None if any(arg.max is None for arg in args) else sum(arg.max for arg in args),
                "options": {
                    flag: option.takes_value()
                    for option in [*options, *cli.COMMON_OPTS]
                    for flag in str(option).split("/")
                },
            }


WORDS = sorted({value for value in vars(constants).values() if isinstance(value, str)})


def choices(check):
    """A check is only a function: what it chooses among is found by trying."""
    if "Set of" in str(check) or check("no such word"):
        return []
    return [value for value in [True, False, *WORDS] if check(value)]


def parameters(opcode):
    for name, default, check, _ in opcode.GetAllParams():
        default = default() if callable(default) else default
        yield {"name": name, "required": not check(default), "fallback": default, "choices": choices(check)}


def resources():
    def path(*parts):
        return "".join(getattr(part, "content", part) for part in parts)

    handlers = connector.GetHandlers("x", "x", "x", "x", "1", "1", "x", "x", translate=path)
    for where, handler in handlers.items():
        for method in ["GET", "PUT", "POST", "DELETE"]:
            if hasattr(handler, method) or hasattr(handler, method + "_OPCODE"):
                yield {"method": method, "path": where, "renamed": list(getattr(handler, method + "_RENAME", {}))}


json.dump(
    {
        "commands": list(commands()),
        "opcodes": {name: list(parameters(opcode)) for name, opcode in opcodes.OP_MAPPING.items()},
        "fields": {what: list(fields) for what, fields in query.ALL_FIELDS.items()},
        "resources": list(resources()),
        "defaults": {
            "kvm": constants.HVC_DEFAULTS["kvm"],
            "fake": constants.HVC_DEFAULTS["fake"],
            "be": constants.BEC_DEFAULTS,
            "nic": constants.NICC_DEFAULTS,
            "nd": constants.NDC_DEFAULTS,
        },
    },
    sys.stdout,
    default=list,
)
