/**
 * The part of version 6 of the plugin protocol that the provider uses. Only method names and field numbers
 * must match Terraform's.
 */

export const proto = `
syntax = "proto3";

message Empty {}
message Value { bytes msgpack = 1; }
message Step { string attribute = 1; }
message Path { repeated Step steps = 1; }
message Diagnostic { int32 severity = 1; string summary = 2; string detail = 3; }

message Attribute {
  string name = 1; string type = 2; string description = 3;
  bool required = 4; bool optional = 5; bool computed = 6; bool sensitive = 7;
}
message NestedBlock { string name = 1; Block block = 2; int32 nesting = 3; }
message Block { repeated Attribute attributes = 2; repeated NestedBlock blocks = 3; string description = 4; }
message Schema { Block block = 2; }
message Capabilities { bool plan_destroy = 1; bool schema_optional = 2; }
message Schemas {
  Schema provider = 1; map<string, Schema> resources = 2; map<string, Schema> data_sources = 3;
  repeated Diagnostic diagnostics = 4; Capabilities capabilities = 6;
}

message ConfigureRequest { Value config = 2; }
message ConfigRequest { string type = 1; Value config = 2; }
message Verdict { repeated Diagnostic diagnostics = 1; }
message StoredState { string json = 1; }
message UpgradeRequest { string type = 1; StoredState stored = 3; }
message ReadRequest { string type = 1; Value prior = 2; string memo = 3; }
message ReadResult { Value state = 1; repeated Diagnostic diagnostics = 2; string memo = 3; }
message ChangeRequest { string type = 1; Value prior = 2; Value planned = 3; Value config = 4; string memo = 5; }
message PlanResult { Value state = 1; repeated Path replace = 2; string memo = 3; repeated Diagnostic diagnostics = 4; }
message ApplyResult { Value state = 1; string memo = 2; repeated Diagnostic diagnostics = 3; }
message ImportRequest { string type = 1; string id = 2; }
message Imported { string type = 1; Value state = 2; string memo = 3; }
message ImportResult { repeated Imported imported = 1; repeated Diagnostic diagnostics = 2; }

service Provider {
  rpc GetProviderSchema(Empty) returns (Schemas);
  rpc ValidateProviderConfig(Empty) returns (Empty);
  rpc ValidateResourceConfig(ConfigRequest) returns (Verdict);
  rpc ValidateDataResourceConfig(Empty) returns (Empty);
  rpc ConfigureProvider(ConfigureRequest) returns (Verdict);
  rpc UpgradeResourceState(UpgradeRequest) returns (ReadResult);
  rpc ReadResource(ReadRequest) returns (ReadResult);
  rpc PlanResourceChange(ChangeRequest) returns (PlanResult);
  rpc ApplyResourceChange(ChangeRequest) returns (ApplyResult);
  rpc ImportResourceState(ImportRequest) returns (ImportResult);
  rpc ReadDataSource(ConfigRequest) returns (ReadResult);
  rpc StopProvider(Empty) returns (Empty);
}

service GRPCController { rpc Shutdown(Empty) returns (Empty); }
`;

export interface WireValue {
  readonly msgpack: Uint8Array;
}

/** The fields of all requests. Each method gets those of its own message. */
export interface Request {
  readonly type: string;
  readonly id: string;
  readonly config: WireValue;
  readonly prior: WireValue;
  readonly planned: WireValue;
  readonly stored: { readonly json: string };
  /** The provider's private data, which Terraform stores with the resource. */
  readonly memo: string;
}

export type Methods = Readonly<Record<string, (request: Request) => Promise<object>>>;

export const severity = { error: 1, warning: 2 } as const;
export const list_nesting = 2;
