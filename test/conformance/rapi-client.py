"""Calls every method of Ganeti's own client (Debian's python3-ganeti-rapi, as it is) on one node of a cluster.

Usage: rapi-client.py ADDRESS, the address of n1. The cluster has the nodes n1, n2 and n3 and nothing on them, and a user
"writer" with the password "pw". Ends with 0 if each call had the effect that its name says: none may be refused.
"""

import sys

from ganeti.rapi.client import GanetiApiError, GanetiRapiClient

client = GanetiRapiClient(sys.argv[1], username="writer", password="pw")
called = set()
small = {"os": "noop", "name_check": False, "ip_check": False, "beparams": {"maxmem": 64, "minmem": 64}}


def value(name, *args, **kwargs):
    called.add(name)
    try:
        return getattr(client, name)(*args, **kwargs)
    except GanetiApiError as error:
        raise AssertionError("%s%r %r: %s" % (name, args, kwargs, error))


def ending(job_id):
    """How a job ended, and the results of its opcodes."""
    fields, known, serial = ["status", "opresult"], None, None
    while True:
        answer = value("WaitForJobChange", job_id, fields, known, serial)
        known = answer["job_info"]
        for entry in answer["log_entries"]:
            serial = max(serial or 0, entry[0])
        if known[0] in ("success", "error", "canceled"):
            return known


def wait(job_id):
    """The result of a job's last opcode, once it has ended well."""
    status, results = ending(job_id)
    assert status == "success", "job %s: %s, %r" % (job_id, status, results)
    return results[-1]


def job(name, *args, **kwargs):
    """Waits for the job, and for those that it made."""
    job_id = value(name, *args, **kwargs)
    assert isinstance(job_id, int), (name, job_id)
    result = wait(job_id)
    for made, child in result["jobs"] if isinstance(result, dict) else []:
        assert made, result
        wait(child)


def check(condition, what):
    assert condition, what


def tags(kind, *name):
    job("Add%sTags" % kind, *name, ["a:1", "b"])
    check(sorted(value("Get%sTags" % kind, *name)) == ["a:1", "b"], "tags of " + kind)
    job("Delete%sTags" % kind, *name, ["a:1"])
    check(value("Get%sTags" % kind, *name) == ["b"], "tags of " + kind)


def cluster():
    check(value("GetVersion") == 2, "version")
    check("instance-create-reqv1" in value("GetFeatures"), "features")
    check("noop" in value("GetOperatingSystems"), "operating systems")
    job("RedistributeConfig", reason="a test")
    job("ModifyCluster", max_running_jobs=17, enabled_disk_templates=["file", "sharedfile", "diskless", "drbd"])
    info = value("GetInfo")
    check(info["max_running_jobs"] == 17 and "drbd" in info["enabled_disk_templates"], "info")
    tags("Cluster")


def groups():
    job("CreateGroup", "g1", alloc_policy="last_resort")
    job("ModifyGroup", "g1", alloc_policy="preferred")
    job("RenameGroup", "g1", "g2")
    check(sorted(value("GetGroups")) == ["default", "g2"], "groups")
    check(value("GetGroup", "g2")["alloc_policy"] == "preferred", "group")
    job("AssignGroupNodes", "g2", ["n3"])
    check({g["name"]: g["node_cnt"] for g in value("GetGroups", bulk=True)} == {"default": 2, "g2": 1}, "sizes")
    job("AssignGroupNodes", "default", ["n3"])
    tags("Group", "g2")
    job("DeleteGroup", "g2")


def networks():
    job("CreateNetwork", "lan", "192.0.2.0/24", gateway="192.0.2.1")
    job("ConnectNetwork", "lan", "default", "routed", "lan0")
    job("ModifyNetwork", "lan", gateway="192.0.2.2")
    check(value("GetNetworks") == ["lan"], "networks")
    check(value("GetNetworks", bulk=True)[0]["gateway"] == "192.0.2.2", "networks in full")
    check(value("GetNetwork", "lan")["group_list"][0][:2] == ["default", "routed"], "network")
    tags("Network", "lan")
    job("DisconnectNetwork", "lan", "default")
    job("DeleteNetwork", "lan")


def nodes():
    check(value("GetNodes") == ["n1", "n2", "n3"], "nodes")
    check(len(value("GetNodes", bulk=True)) == 3, "nodes in full")
    check(value("GetNode", "n1")["csockets"] >= 1, "sockets")
    job("ModifyNode", "n3", ndparams={"spindle_count": 3})
    check(value("GetNode", "n3")["ndparams"]["spindle_count"] == 3, "node")
    job("SetNodeRole", "n3", "drained")
    check(value("GetNodeRole", "n3") == "drained", "role")
    job("SetNodeRole", "n3", "regular", auto_promote=True)
    tags("Node", "n3")
    [status, [[[directory, free, allocatable]]]] = ending(
        value("GetNodeStorageUnits", "n1", "file", "name,free,allocatable"))
    check(status == "success" and directory[0] == "/" and free > 0 and allocatable is True, "storage units")
    for made in (value("ModifyNodeStorageUnits", "n1", "lvm-pv", "sda", allocatable=True),
                 value("RepairNodeStorageUnits", "n1", "lvm-vg", "xenvg")):
        status, result = ending(made)
        check(status == "error" and "lvm" in str(result), "LVM that is not enabled: %s" % result)


def pnode(name):
    return value("GetInstance", name)["pnode"]


def instances():
    job("CreateInstance", "create", "a.example.com", "file", [{"size": 8}], [], pnode="n1", **small)
    job("CreateInstance", "create", "b.example.com", "diskless", [], [], pnode="n1", **small)
    check(value("GetInstances") == ["a.example.com", "b.example.com"], "instances")
    check([i["status"] for i in value("GetInstances", bulk=True)] == ["running"] * 2, "instances in full")
    check("a.example.com" in wait(value("GetInstanceInfo", "a", static=True)), "info of an instance")
    check(value("GetInstanceConsole", "a")["instance"] == "a.example.com", "console")
    tags("Instance", "a")
    job("ModifyInstance", "a", beparams={"vcpus": 2})
    job("RebootInstance", "a", reboot_type="hard")
    job("ShutdownInstance", "a", timeout=1)
    check(value("GetInstance", "a")["status"] == "ADMIN_down", "an instance that is shut down")
    job("GrowInstanceDisk", "a", 0, 8, wait_for_sync=True)
    check(value("GetInstance", "a")["disk.sizes"] == [16], "a larger disk")
    job("ActivateInstanceDisks", "a", ignore_size=True)
    job("DeactivateInstanceDisks", "a")
    job("ReinstallInstance", "a", os="noop", no_startup=True)
    job("RenameInstance", "a", "c.example.com", ip_check=False, name_check=False)
    check(ending(value("RecreateInstanceDisks", "c", disks=[0]))[0] == "error", "a disk that is there")
    job("StartupInstance", "c")
    job("PrepareExport", "c", "local")
    job("ExportInstance", "c", "local", "n2", shutdown=True)
    one = value("InstanceAllocation", "create", "d.example.com", "diskless", [], [], **small)
    job("InstancesMultiAlloc", [one])
    check(value("GetInstance", "d")["status"] == "running", "an instance of many")
    job("DeleteInstance", "d", shutdown_timeout=1)


def moves():
    job("MigrateInstance", "b", mode="live", target_node="n2")
    check(pnode("b") == "n2", "migration")
    job("FailoverInstance", "b", target_node="n3")
    check(pnode("b") == "n3", "failover")
    job("ReplaceInstanceDisks", "b")
    job("MigrateNode", "n3", mode="live", target_node="n1")
    check(pnode("b") == "n1", "migration of a node")
    job("DeleteInstance", "c")
    job("EvacuateNode", "n1", mode="primary-only", remote_node="n2")
    check(pnode("b") == "n2", "evacuation")
    job("DeleteInstance", "b")


def jobs_and_queries():
    last = max(value("GetJobs"))
    check(value("GetJobs", bulk=True)[-1]["id"] == last, "jobs in full")
    check(value("GetJobStatus", last)["status"] == "success", "job")
    check(value("WaitForJobCompletion", last, period=0) is True, "a job's end")
    check(value("CancelJob", last)[0] is False, "a job that cannot be canceled")
    found = value("Query", "node", ["name", "role"], ["=", "name", "n2"])
    check(found["data"][0][0] == [0, "n2"], "query")
    check([f["name"] for f in value("QueryFields", "node", ["name"])["fields"]] == ["name"], "fields")
    rule = value("AddFilter", 5, [["jobid", [">", "id", 0]]], "CONTINUE")
    check(value("GetFilters") == [rule], "filters")
    check(value("ReplaceFilter", rule, 6, [], "CONTINUE") == rule, "another filter")
    check(value("GetFilter", rule)["priority"] == 6, "filter")
    value("DeleteFilter", rule)
    check(value("GetFilters", bulk=True) == [], "filters in full")


cluster()
groups()
networks()
nodes()
instances()
moves()
jobs_and_queries()
job("PowercycleNode", "n3", force=True)

methods = {name for name in dir(GanetiRapiClient) if name[0].isupper() and callable(getattr(client, name))}
check(not methods - called - {"USER_AGENT"}, "not called: %s" % sorted(methods - called))
print("%d methods" % len(called))
