// The API of Quorate. Any server accepts any call, and forwards it to the leader if necessary.
//
// # Errors
//
// A failed call has the metadata key `quorate-error` with one of these codes, and
// `quorate-retry-after-ms` if waiting helps. Codes are stable. For an unknown code, use the gRPC
// status.
//
// | code               | gRPC status         | applied? | do                                                          |
// |--------------------|---------------------|----------|-------------------------------------------------------------|
// | invalid            | INVALID_ARGUMENT    | no       | correct the request                                         |
// | unknown-group      | NOT_FOUND           | no       | create the group                                            |
// | unknown-node       | NOT_FOUND           | no       | check the name                                              |
// | unknown-session    | NOT_FOUND           | no       | open a new session; all tenures of the old one are over     |
// | unknown-operation  | NOT_FOUND           | no       | check the number; it may be over                            |
// | stale-step         | FAILED_PRECONDITION | no       | stop the step, and report nothing                           |
// | group-exists       | ALREADY_EXISTS      | no       | use it, or another name                                     |
// | node-live          | ALREADY_EXISTS      | no       | wait until the node's previous session has ended            |
// | revision-mismatch  | FAILED_PRECONDITION | no       | read again before you retry                                 |
// | stale-tenure       | FAILED_PRECONDITION | no       | stop: the tenure named is not current                       |
// | wrong-phase        | FAILED_PRECONDITION | no       | read the group's phase                                      |
// | group-deleting     | FAILED_PRECONDITION | no       | wait, then create it again                                  |
// | not-eligible       | FAILED_PRECONDITION | no       | choose another node                                         |
// | not-a-node         | FAILED_PRECONDITION | no       | open the session with a node                                |
// | session-revoked    | FAILED_PRECONDITION | no       | stop; open a new session                                    |
// | request-out-of-order | FAILED_PRECONDITION | no     | fix the client: its request counter is wrong                |
// | membership-refused | FAILED_PRECONDITION | no       | look at the members; the message gives the reason           |
// | bad-transfer       | FAILED_PRECONDITION | no       | name a voter that is alive                                  |
// | other-cluster      | FAILED_PRECONDITION | no       | ask another server; stop if all say so                      |
// | newer-contract     | OUT_OF_RANGE        | no       | upgrade the older side                                      |
// | overloaded         | RESOURCE_EXHAUSTED  | no       | retry after `quorate-retry-after-ms`                        |
// | permission-denied  | PERMISSION_DENIED   | no       | ask the operator                                            |
// | needs-approval     | FAILED_PRECONDITION | not yet  | wait until others approve it; do not repeat it              |
// | unauthenticated    | UNAUTHENTICATED     | no       | log in again: the token has ended                           |
// | no-leader          | UNAVAILABLE         | no       | retry, here or at another server                            |
// | behind             | UNAVAILABLE         | no       | the server has not reached `min_revision`: retry elsewhere  |
// | witness            | UNAVAILABLE         | no       | the server holds no state: ask another one                  |
// | shutting-down      | UNAVAILABLE         | no       | retry at another server                                     |
// | unknown-outcome    | UNAVAILABLE         | maybe    | retry with the same `request_id` to learn which             |
// | internal           | INTERNAL            | maybe    | report this bug of the server                               |
//
// Without `quorate-error`, UNAVAILABLE, DEADLINE_EXCEEDED, CANCELLED, UNKNOWN and INTERNAL mean
// that the call may have been applied. Retry after those, and after the codes `overloaded`,
// `no-leader`, `behind`, `witness`, `shutting-down` and `unknown-outcome`: at the next server at
// once, or after `quorate-retry-after-ms`, and with a growing random pause once all have failed.
// Allow a server 4 s, which is a little longer than it waits for a leader. Any other status without
// `quorate-error`, except INVALID_ARGUMENT, may come from a proxy or from another program at that
// address: treat the endpoint as down.
//
// # Logging in
//
// A caller is the common name of its client certificate, or a user with a password. For a user,
// send a `LoginRequest` to etcd's method `/etcdserverpb.Auth/Authenticate` on the same port. Put
// the token of the `LoginReply` into the header `token` of each call and stream, at any server.
// After `unauthenticated`, log in again. A wrong name or password is INVALID_ARGUMENT. While
// authentication is off, logging in fails with FAILED_PRECONDITION and "authentication is not
// enabled": go on without a token, and log in again after `permission-denied`.
//
// # Clusters
//
// Set the header `quorate-cluster-identity` to `unknown` until an answer has an identity in the same
// header, and to that identity from then on. A server of another cluster answers `other-cluster`.
// An address may have passed to another cluster, so first call `Contract` at all endpoints, and
// take the most frequent identity; even errors have the header. The answers `unknown` and `none`,
// and an answer without the header, name no identity.
//
// # Retries
//
// Every call that changes something has a `Mutation.request_id` of 16 random bytes. For ten
// minutes, retries with the same id take effect only once, and get the same answer. A flood can
// shorten that to 10 s. So set the header `quorate-retry-age-ms` to the time since the first attempt
// that may have been applied: if its id may be forgotten, the answer is `unknown-outcome`. An
// attempt may also be delayed on its way. So send `quorate-cluster-time-ms` with each, as in the last
// response or error that had this header, or 0; after `unknown-outcome`, retry with the new value.

// Code generated by protoc-gen-go. DO NOT EDIT.
// versions:
// 	protoc-gen-go v1.36.12
// 	protoc        (unknown)
// source: quorate/v1/service.proto

package quoratev1

import (
	protoreflect "google.golang.org/protobuf/reflect/protoreflect"
	protoimpl "google.golang.org/protobuf/runtime/protoimpl"
	reflect "reflect"
	sync "sync"
	unsafe "unsafe"
)

const (
	// Verify that this generated code is sufficiently up-to-date.
	_ = protoimpl.EnforceVersion(20 - protoimpl.MinVersion)
	// Verify that runtime/protoimpl is sufficiently up-to-date.
	_ = protoimpl.EnforceVersion(protoimpl.MaxVersion - 20)
)

type ClusterMode int32

const (
	ClusterMode_CLUSTER_MODE_UNSPECIFIED ClusterMode = 0
	// All work runs.
	ClusterMode_CLUSTER_MODE_NORMAL ClusterMode = 1
	// Rebalancing, spreading and operations wait.
	ClusterMode_CLUSTER_MODE_DEGRADED ClusterMode = 2
)

// Enum value maps for ClusterMode.
var (
	ClusterMode_name = map[int32]string{
		0: "CLUSTER_MODE_UNSPECIFIED",
		1: "CLUSTER_MODE_NORMAL",
		2: "CLUSTER_MODE_DEGRADED",
	}
	ClusterMode_value = map[string]int32{
		"CLUSTER_MODE_UNSPECIFIED": 0,
		"CLUSTER_MODE_NORMAL":      1,
		"CLUSTER_MODE_DEGRADED":    2,
	}
)

func (x ClusterMode) Enum() *ClusterMode {
	p := new(ClusterMode)
	*p = x
	return p
}

func (x ClusterMode) String() string {
	return protoimpl.X.EnumStringOf(x.Descriptor(), protoreflect.EnumNumber(x))
}

func (ClusterMode) Descriptor() protoreflect.EnumDescriptor {
	return file_quorate_v1_service_proto_enumTypes[0].Descriptor()
}

func (ClusterMode) Type() protoreflect.EnumType {
	return &file_quorate_v1_service_proto_enumTypes[0]
}

func (x ClusterMode) Number() protoreflect.EnumNumber {
	return protoreflect.EnumNumber(x)
}

// Deprecated: Use ClusterMode.Descriptor instead.
func (ClusterMode) EnumDescriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{0}
}

// Part of every call that changes something.
type Mutation struct {
	state protoimpl.MessageState `protogen:"open.v1"`
	// 16 random bytes, the same in every retry.
	RequestId []byte `protobuf:"bytes,1,opt,name=request_id,json=requestId,proto3" json:"request_id,omitempty"`
	// The contract version that the caller speaks; currently 1.
	Contract      uint32 `protobuf:"varint,2,opt,name=contract,proto3" json:"contract,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *Mutation) Reset() {
	*x = Mutation{}
	mi := &file_quorate_v1_service_proto_msgTypes[0]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *Mutation) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*Mutation) ProtoMessage() {}

func (x *Mutation) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[0]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use Mutation.ProtoReflect.Descriptor instead.
func (*Mutation) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{0}
}

func (x *Mutation) GetRequestId() []byte {
	if x != nil {
		return x.RequestId
	}
	return nil
}

func (x *Mutation) GetContract() uint32 {
	if x != nil {
		return x.Contract
	}
	return 0
}

// Part of every read.
type Freshness struct {
	state protoimpl.MessageState `protogen:"open.v1"`
	// Answer only from a state at least this new. To read your last write at any server, give its
	// revision.
	MinRevision uint64 `protobuf:"varint,1,opt,name=min_revision,json=minRevision,proto3" json:"min_revision,omitempty"`
	// Answer from this server's state without asking the leader. By default, reads are linearizable.
	StaleOk       bool `protobuf:"varint,2,opt,name=stale_ok,json=staleOk,proto3" json:"stale_ok,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *Freshness) Reset() {
	*x = Freshness{}
	mi := &file_quorate_v1_service_proto_msgTypes[1]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *Freshness) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*Freshness) ProtoMessage() {}

func (x *Freshness) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[1]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use Freshness.ProtoReflect.Descriptor instead.
func (*Freshness) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{1}
}

func (x *Freshness) GetMinRevision() uint64 {
	if x != nil {
		return x.MinRevision
	}
	return 0
}

func (x *Freshness) GetStaleOk() bool {
	if x != nil {
		return x.StaleOk
	}
	return false
}

type MutationReply struct {
	state protoimpl.MessageState `protogen:"open.v1"`
	// The revision after the change.
	Revision      uint64 `protobuf:"varint,1,opt,name=revision,proto3" json:"revision,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *MutationReply) Reset() {
	*x = MutationReply{}
	mi := &file_quorate_v1_service_proto_msgTypes[2]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *MutationReply) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*MutationReply) ProtoMessage() {}

func (x *MutationReply) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[2]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use MutationReply.ProtoReflect.Descriptor instead.
func (*MutationReply) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{2}
}

func (x *MutationReply) GetRevision() uint64 {
	if x != nil {
		return x.Revision
	}
	return 0
}

type NamedSpec struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	Name          string                 `protobuf:"bytes,1,opt,name=name,proto3" json:"name,omitempty"`
	Spec          *GroupSpec             `protobuf:"bytes,2,opt,name=spec,proto3" json:"spec,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *NamedSpec) Reset() {
	*x = NamedSpec{}
	mi := &file_quorate_v1_service_proto_msgTypes[3]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *NamedSpec) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*NamedSpec) ProtoMessage() {}

func (x *NamedSpec) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[3]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use NamedSpec.ProtoReflect.Descriptor instead.
func (*NamedSpec) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{3}
}

func (x *NamedSpec) GetName() string {
	if x != nil {
		return x.Name
	}
	return ""
}

func (x *NamedSpec) GetSpec() *GroupSpec {
	if x != nil {
		return x.Spec
	}
	return nil
}

type CreateGroupsRequest struct {
	state    protoimpl.MessageState `protogen:"open.v1"`
	Mutation *Mutation              `protobuf:"bytes,1,opt,name=mutation,proto3" json:"mutation,omitempty"`
	// At most 10,000, and 4 MiB in all.
	Groups        []*NamedSpec `protobuf:"bytes,2,rep,name=groups,proto3" json:"groups,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *CreateGroupsRequest) Reset() {
	*x = CreateGroupsRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[4]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *CreateGroupsRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*CreateGroupsRequest) ProtoMessage() {}

func (x *CreateGroupsRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[4]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use CreateGroupsRequest.ProtoReflect.Descriptor instead.
func (*CreateGroupsRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{4}
}

func (x *CreateGroupsRequest) GetMutation() *Mutation {
	if x != nil {
		return x.Mutation
	}
	return nil
}

func (x *CreateGroupsRequest) GetGroups() []*NamedSpec {
	if x != nil {
		return x.Groups
	}
	return nil
}

type UpdateGroupRequest struct {
	state    protoimpl.MessageState `protogen:"open.v1"`
	Mutation *Mutation              `protobuf:"bytes,1,opt,name=mutation,proto3" json:"mutation,omitempty"`
	Name     string                 `protobuf:"bytes,2,opt,name=name,proto3" json:"name,omitempty"`
	Spec     *GroupSpec             `protobuf:"bytes,3,opt,name=spec,proto3" json:"spec,omitempty"`
	// Refuse the call unless the spec was last changed at this revision.
	ExpectedRevision *uint64 `protobuf:"varint,4,opt,name=expected_revision,json=expectedRevision,proto3,oneof" json:"expected_revision,omitempty"`
	unknownFields    protoimpl.UnknownFields
	sizeCache        protoimpl.SizeCache
}

func (x *UpdateGroupRequest) Reset() {
	*x = UpdateGroupRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[5]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *UpdateGroupRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*UpdateGroupRequest) ProtoMessage() {}

func (x *UpdateGroupRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[5]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use UpdateGroupRequest.ProtoReflect.Descriptor instead.
func (*UpdateGroupRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{5}
}

func (x *UpdateGroupRequest) GetMutation() *Mutation {
	if x != nil {
		return x.Mutation
	}
	return nil
}

func (x *UpdateGroupRequest) GetName() string {
	if x != nil {
		return x.Name
	}
	return ""
}

func (x *UpdateGroupRequest) GetSpec() *GroupSpec {
	if x != nil {
		return x.Spec
	}
	return nil
}

func (x *UpdateGroupRequest) GetExpectedRevision() uint64 {
	if x != nil && x.ExpectedRevision != nil {
		return *x.ExpectedRevision
	}
	return 0
}

type DeleteGroupRequest struct {
	state            protoimpl.MessageState `protogen:"open.v1"`
	Mutation         *Mutation              `protobuf:"bytes,1,opt,name=mutation,proto3" json:"mutation,omitempty"`
	Name             string                 `protobuf:"bytes,2,opt,name=name,proto3" json:"name,omitempty"`
	ExpectedRevision *uint64                `protobuf:"varint,3,opt,name=expected_revision,json=expectedRevision,proto3,oneof" json:"expected_revision,omitempty"`
	unknownFields    protoimpl.UnknownFields
	sizeCache        protoimpl.SizeCache
}

func (x *DeleteGroupRequest) Reset() {
	*x = DeleteGroupRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[6]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *DeleteGroupRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*DeleteGroupRequest) ProtoMessage() {}

func (x *DeleteGroupRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[6]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use DeleteGroupRequest.ProtoReflect.Descriptor instead.
func (*DeleteGroupRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{6}
}

func (x *DeleteGroupRequest) GetMutation() *Mutation {
	if x != nil {
		return x.Mutation
	}
	return nil
}

func (x *DeleteGroupRequest) GetName() string {
	if x != nil {
		return x.Name
	}
	return ""
}

func (x *DeleteGroupRequest) GetExpectedRevision() uint64 {
	if x != nil && x.ExpectedRevision != nil {
		return *x.ExpectedRevision
	}
	return 0
}

type GetGroupRequest struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	Freshness     *Freshness             `protobuf:"bytes,1,opt,name=freshness,proto3" json:"freshness,omitempty"`
	Name          string                 `protobuf:"bytes,2,opt,name=name,proto3" json:"name,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *GetGroupRequest) Reset() {
	*x = GetGroupRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[7]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *GetGroupRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*GetGroupRequest) ProtoMessage() {}

func (x *GetGroupRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[7]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use GetGroupRequest.ProtoReflect.Descriptor instead.
func (*GetGroupRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{7}
}

func (x *GetGroupRequest) GetFreshness() *Freshness {
	if x != nil {
		return x.Freshness
	}
	return nil
}

func (x *GetGroupRequest) GetName() string {
	if x != nil {
		return x.Name
	}
	return ""
}

type GetGroupReply struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	Revision      uint64                 `protobuf:"varint,1,opt,name=revision,proto3" json:"revision,omitempty"`
	Group         *GroupView             `protobuf:"bytes,2,opt,name=group,proto3" json:"group,omitempty"`
	Contenders    []*ContenderView       `protobuf:"bytes,3,rep,name=contenders,proto3" json:"contenders,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *GetGroupReply) Reset() {
	*x = GetGroupReply{}
	mi := &file_quorate_v1_service_proto_msgTypes[8]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *GetGroupReply) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*GetGroupReply) ProtoMessage() {}

func (x *GetGroupReply) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[8]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use GetGroupReply.ProtoReflect.Descriptor instead.
func (*GetGroupReply) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{8}
}

func (x *GetGroupReply) GetRevision() uint64 {
	if x != nil {
		return x.Revision
	}
	return 0
}

func (x *GetGroupReply) GetGroup() *GroupView {
	if x != nil {
		return x.Group
	}
	return nil
}

func (x *GetGroupReply) GetContenders() []*ContenderView {
	if x != nil {
		return x.Contenders
	}
	return nil
}

type ListGroupsRequest struct {
	state     protoimpl.MessageState `protogen:"open.v1"`
	Freshness *Freshness             `protobuf:"bytes,1,opt,name=freshness,proto3" json:"freshness,omitempty"`
	// Only groups whose name starts with this; empty: all.
	Prefix string `protobuf:"bytes,2,opt,name=prefix,proto3" json:"prefix,omitempty"`
	// Only groups after this name; empty: from the first.
	After string `protobuf:"bytes,3,opt,name=after,proto3" json:"after,omitempty"`
	// 1 to 1,000; 0: 1,000.
	Limit         uint32 `protobuf:"varint,4,opt,name=limit,proto3" json:"limit,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ListGroupsRequest) Reset() {
	*x = ListGroupsRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[9]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ListGroupsRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ListGroupsRequest) ProtoMessage() {}

func (x *ListGroupsRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[9]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ListGroupsRequest.ProtoReflect.Descriptor instead.
func (*ListGroupsRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{9}
}

func (x *ListGroupsRequest) GetFreshness() *Freshness {
	if x != nil {
		return x.Freshness
	}
	return nil
}

func (x *ListGroupsRequest) GetPrefix() string {
	if x != nil {
		return x.Prefix
	}
	return ""
}

func (x *ListGroupsRequest) GetAfter() string {
	if x != nil {
		return x.After
	}
	return ""
}

func (x *ListGroupsRequest) GetLimit() uint32 {
	if x != nil {
		return x.Limit
	}
	return 0
}

type ListGroupsReply struct {
	state    protoimpl.MessageState `protogen:"open.v1"`
	Revision uint64                 `protobuf:"varint,1,opt,name=revision,proto3" json:"revision,omitempty"`
	// Sorted by name.
	Groups []*GroupView `protobuf:"bytes,2,rep,name=groups,proto3" json:"groups,omitempty"`
	// There are more groups. Pages are read at different revisions.
	More          bool `protobuf:"varint,3,opt,name=more,proto3" json:"more,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ListGroupsReply) Reset() {
	*x = ListGroupsReply{}
	mi := &file_quorate_v1_service_proto_msgTypes[10]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ListGroupsReply) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ListGroupsReply) ProtoMessage() {}

func (x *ListGroupsReply) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[10]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ListGroupsReply.ProtoReflect.Descriptor instead.
func (*ListGroupsReply) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{10}
}

func (x *ListGroupsReply) GetRevision() uint64 {
	if x != nil {
		return x.Revision
	}
	return 0
}

func (x *ListGroupsReply) GetGroups() []*GroupView {
	if x != nil {
		return x.Groups
	}
	return nil
}

func (x *ListGroupsReply) GetMore() bool {
	if x != nil {
		return x.More
	}
	return false
}

type ExplainGroupRequest struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	Freshness     *Freshness             `protobuf:"bytes,1,opt,name=freshness,proto3" json:"freshness,omitempty"`
	Name          string                 `protobuf:"bytes,2,opt,name=name,proto3" json:"name,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ExplainGroupRequest) Reset() {
	*x = ExplainGroupRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[11]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ExplainGroupRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ExplainGroupRequest) ProtoMessage() {}

func (x *ExplainGroupRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[11]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ExplainGroupRequest.ProtoReflect.Descriptor instead.
func (*ExplainGroupRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{11}
}

func (x *ExplainGroupRequest) GetFreshness() *Freshness {
	if x != nil {
		return x.Freshness
	}
	return nil
}

func (x *ExplainGroupRequest) GetName() string {
	if x != nil {
		return x.Name
	}
	return ""
}

type ExplainGroupReply struct {
	state    protoimpl.MessageState `protogen:"open.v1"`
	Revision uint64                 `protobuf:"varint,1,opt,name=revision,proto3" json:"revision,omitempty"`
	State    *GroupState            `protobuf:"bytes,2,opt,name=state,proto3" json:"state,omitempty"`
	// Why the holder was chosen, or why nobody was; for people.
	Reason     string              `protobuf:"bytes,3,opt,name=reason,proto3" json:"reason,omitempty"`
	Contenders []*ContenderVerdict `protobuf:"bytes,4,rep,name=contenders,proto3" json:"contenders,omitempty"`
	// Pending transfers, drains and deletions; for people.
	Pending []string `protobuf:"bytes,5,rep,name=pending,proto3" json:"pending,omitempty"`
	// The last tenures, newest first.
	History []*PastTenure `protobuf:"bytes,6,rep,name=history,proto3" json:"history,omitempty"`
	// The cluster's clock at this revision, to compare with the times in `history`.
	ClusterTimeMs uint64 `protobuf:"varint,7,opt,name=cluster_time_ms,json=clusterTimeMs,proto3" json:"cluster_time_ms,omitempty"`
	// Current reports of a faulty holder, or those that deposed the last one.
	FaultReports []*FaultReport `protobuf:"bytes,8,rep,name=fault_reports,json=faultReports,proto3" json:"fault_reports,omitempty"`
	// How many reports depose the holder; absent: nobody holds the group, or contenders cannot
	// depose.
	FaultReportsNeeded *uint32 `protobuf:"varint,9,opt,name=fault_reports_needed,json=faultReportsNeeded,proto3,oneof" json:"fault_reports_needed,omitempty"`
	unknownFields      protoimpl.UnknownFields
	sizeCache          protoimpl.SizeCache
}

func (x *ExplainGroupReply) Reset() {
	*x = ExplainGroupReply{}
	mi := &file_quorate_v1_service_proto_msgTypes[12]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ExplainGroupReply) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ExplainGroupReply) ProtoMessage() {}

func (x *ExplainGroupReply) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[12]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ExplainGroupReply.ProtoReflect.Descriptor instead.
func (*ExplainGroupReply) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{12}
}

func (x *ExplainGroupReply) GetRevision() uint64 {
	if x != nil {
		return x.Revision
	}
	return 0
}

func (x *ExplainGroupReply) GetState() *GroupState {
	if x != nil {
		return x.State
	}
	return nil
}

func (x *ExplainGroupReply) GetReason() string {
	if x != nil {
		return x.Reason
	}
	return ""
}

func (x *ExplainGroupReply) GetContenders() []*ContenderVerdict {
	if x != nil {
		return x.Contenders
	}
	return nil
}

func (x *ExplainGroupReply) GetPending() []string {
	if x != nil {
		return x.Pending
	}
	return nil
}

func (x *ExplainGroupReply) GetHistory() []*PastTenure {
	if x != nil {
		return x.History
	}
	return nil
}

func (x *ExplainGroupReply) GetClusterTimeMs() uint64 {
	if x != nil {
		return x.ClusterTimeMs
	}
	return 0
}

func (x *ExplainGroupReply) GetFaultReports() []*FaultReport {
	if x != nil {
		return x.FaultReports
	}
	return nil
}

func (x *ExplainGroupReply) GetFaultReportsNeeded() uint32 {
	if x != nil && x.FaultReportsNeeded != nil {
		return *x.FaultReportsNeeded
	}
	return 0
}

type ContenderVerdict struct {
	state    protoimpl.MessageState `protogen:"open.v1"`
	Session  uint64                 `protobuf:"varint,1,opt,name=session,proto3" json:"session,omitempty"`
	Node     string                 `protobuf:"bytes,2,opt,name=node,proto3" json:"node,omitempty"`
	Priority int32                  `protobuf:"zigzag32,3,opt,name=priority,proto3" json:"priority,omitempty"`
	Holder   bool                   `protobuf:"varint,4,opt,name=holder,proto3" json:"holder,omitempty"`
	Eligible bool                   `protobuf:"varint,5,opt,name=eligible,proto3" json:"eligible,omitempty"`
	// Why it leads, could follow, or is excluded; for people.
	Verdict string `protobuf:"bytes,6,opt,name=verdict,proto3" json:"verdict,omitempty"`
	// Milliseconds until it can be elected here again after a failure.
	CooldownLeftMs uint64 `protobuf:"varint,7,opt,name=cooldown_left_ms,json=cooldownLeftMs,proto3" json:"cooldown_left_ms,omitempty"`
	unknownFields  protoimpl.UnknownFields
	sizeCache      protoimpl.SizeCache
}

func (x *ContenderVerdict) Reset() {
	*x = ContenderVerdict{}
	mi := &file_quorate_v1_service_proto_msgTypes[13]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ContenderVerdict) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ContenderVerdict) ProtoMessage() {}

func (x *ContenderVerdict) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[13]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ContenderVerdict.ProtoReflect.Descriptor instead.
func (*ContenderVerdict) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{13}
}

func (x *ContenderVerdict) GetSession() uint64 {
	if x != nil {
		return x.Session
	}
	return 0
}

func (x *ContenderVerdict) GetNode() string {
	if x != nil {
		return x.Node
	}
	return ""
}

func (x *ContenderVerdict) GetPriority() int32 {
	if x != nil {
		return x.Priority
	}
	return 0
}

func (x *ContenderVerdict) GetHolder() bool {
	if x != nil {
		return x.Holder
	}
	return false
}

func (x *ContenderVerdict) GetEligible() bool {
	if x != nil {
		return x.Eligible
	}
	return false
}

func (x *ContenderVerdict) GetVerdict() string {
	if x != nil {
		return x.Verdict
	}
	return ""
}

func (x *ContenderVerdict) GetCooldownLeftMs() uint64 {
	if x != nil {
		return x.CooldownLeftMs
	}
	return 0
}

type PastTenure struct {
	state   protoimpl.MessageState `protogen:"open.v1"`
	Number  uint64                 `protobuf:"varint,1,opt,name=number,proto3" json:"number,omitempty"`
	Token   uint64                 `protobuf:"varint,2,opt,name=token,proto3" json:"token,omitempty"`
	Node    *string                `protobuf:"bytes,3,opt,name=node,proto3,oneof" json:"node,omitempty"`
	BeganMs uint64                 `protobuf:"varint,4,opt,name=began_ms,json=beganMs,proto3" json:"began_ms,omitempty"`
	EndedMs uint64                 `protobuf:"varint,5,opt,name=ended_ms,json=endedMs,proto3" json:"ended_ms,omitempty"`
	Cause   Cause                  `protobuf:"varint,6,opt,name=cause,proto3,enum=quorate.v1.Cause" json:"cause,omitempty"`
	// The reason, if the tenure was revoked.
	RevokedFor *Cause `protobuf:"varint,7,opt,name=revoked_for,json=revokedFor,proto3,enum=quorate.v1.Cause,oneof" json:"revoked_for,omitempty"`
	// The reports that deposed its holder, at most 16.
	FaultReports  []*FaultReport `protobuf:"bytes,8,rep,name=fault_reports,json=faultReports,proto3" json:"fault_reports,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *PastTenure) Reset() {
	*x = PastTenure{}
	mi := &file_quorate_v1_service_proto_msgTypes[14]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *PastTenure) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*PastTenure) ProtoMessage() {}

func (x *PastTenure) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[14]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use PastTenure.ProtoReflect.Descriptor instead.
func (*PastTenure) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{14}
}

func (x *PastTenure) GetNumber() uint64 {
	if x != nil {
		return x.Number
	}
	return 0
}

func (x *PastTenure) GetToken() uint64 {
	if x != nil {
		return x.Token
	}
	return 0
}

func (x *PastTenure) GetNode() string {
	if x != nil && x.Node != nil {
		return *x.Node
	}
	return ""
}

func (x *PastTenure) GetBeganMs() uint64 {
	if x != nil {
		return x.BeganMs
	}
	return 0
}

func (x *PastTenure) GetEndedMs() uint64 {
	if x != nil {
		return x.EndedMs
	}
	return 0
}

func (x *PastTenure) GetCause() Cause {
	if x != nil {
		return x.Cause
	}
	return Cause_CAUSE_UNSPECIFIED
}

func (x *PastTenure) GetRevokedFor() Cause {
	if x != nil && x.RevokedFor != nil {
		return *x.RevokedFor
	}
	return Cause_CAUSE_UNSPECIFIED
}

func (x *PastTenure) GetFaultReports() []*FaultReport {
	if x != nil {
		return x.FaultReports
	}
	return nil
}

type TransferGroupRequest struct {
	state    protoimpl.MessageState `protogen:"open.v1"`
	Mutation *Mutation              `protobuf:"bytes,1,opt,name=mutation,proto3" json:"mutation,omitempty"`
	Name     string                 `protobuf:"bytes,2,opt,name=name,proto3" json:"name,omitempty"`
	// Absent: the election chooses.
	To *string `protobuf:"bytes,3,opt,name=to,proto3,oneof" json:"to,omitempty"`
	// Revoke the tenure instead of handing over. The group then has no leader until the holder
	// releases it or its lease has expired.
	Force         bool `protobuf:"varint,4,opt,name=force,proto3" json:"force,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *TransferGroupRequest) Reset() {
	*x = TransferGroupRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[15]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *TransferGroupRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*TransferGroupRequest) ProtoMessage() {}

func (x *TransferGroupRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[15]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use TransferGroupRequest.ProtoReflect.Descriptor instead.
func (*TransferGroupRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{15}
}

func (x *TransferGroupRequest) GetMutation() *Mutation {
	if x != nil {
		return x.Mutation
	}
	return nil
}

func (x *TransferGroupRequest) GetName() string {
	if x != nil {
		return x.Name
	}
	return ""
}

func (x *TransferGroupRequest) GetTo() string {
	if x != nil && x.To != nil {
		return *x.To
	}
	return ""
}

func (x *TransferGroupRequest) GetForce() bool {
	if x != nil {
		return x.Force
	}
	return false
}

type AbortTransferRequest struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	Mutation      *Mutation              `protobuf:"bytes,1,opt,name=mutation,proto3" json:"mutation,omitempty"`
	Name          string                 `protobuf:"bytes,2,opt,name=name,proto3" json:"name,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *AbortTransferRequest) Reset() {
	*x = AbortTransferRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[16]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *AbortTransferRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*AbortTransferRequest) ProtoMessage() {}

func (x *AbortTransferRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[16]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use AbortTransferRequest.ProtoReflect.Descriptor instead.
func (*AbortTransferRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{16}
}

func (x *AbortTransferRequest) GetMutation() *Mutation {
	if x != nil {
		return x.Mutation
	}
	return nil
}

func (x *AbortTransferRequest) GetName() string {
	if x != nil {
		return x.Name
	}
	return ""
}

type RebalanceRequest struct {
	state    protoimpl.MessageState `protogen:"open.v1"`
	Mutation *Mutation              `protobuf:"bytes,1,opt,name=mutation,proto3" json:"mutation,omitempty"`
	// Only groups whose name starts with this; empty: all.
	Prefix string `protobuf:"bytes,2,opt,name=prefix,proto3" json:"prefix,omitempty"`
	// Maximum number of handovers.
	MovesMax      uint32 `protobuf:"varint,3,opt,name=moves_max,json=movesMax,proto3" json:"moves_max,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *RebalanceRequest) Reset() {
	*x = RebalanceRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[17]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *RebalanceRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*RebalanceRequest) ProtoMessage() {}

func (x *RebalanceRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[17]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use RebalanceRequest.ProtoReflect.Descriptor instead.
func (*RebalanceRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{17}
}

func (x *RebalanceRequest) GetMutation() *Mutation {
	if x != nil {
		return x.Mutation
	}
	return nil
}

func (x *RebalanceRequest) GetPrefix() string {
	if x != nil {
		return x.Prefix
	}
	return ""
}

func (x *RebalanceRequest) GetMovesMax() uint32 {
	if x != nil {
		return x.MovesMax
	}
	return 0
}

type RebalanceReply struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	Revision      uint64                 `protobuf:"varint,1,opt,name=revision,proto3" json:"revision,omitempty"`
	Moves         uint32                 `protobuf:"varint,2,opt,name=moves,proto3" json:"moves,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *RebalanceReply) Reset() {
	*x = RebalanceReply{}
	mi := &file_quorate_v1_service_proto_msgTypes[18]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *RebalanceReply) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*RebalanceReply) ProtoMessage() {}

func (x *RebalanceReply) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[18]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use RebalanceReply.ProtoReflect.Descriptor instead.
func (*RebalanceReply) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{18}
}

func (x *RebalanceReply) GetRevision() uint64 {
	if x != nil {
		return x.Revision
	}
	return 0
}

func (x *RebalanceReply) GetMoves() uint32 {
	if x != nil {
		return x.Moves
	}
	return 0
}

type ListNodesRequest struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	Freshness     *Freshness             `protobuf:"bytes,1,opt,name=freshness,proto3" json:"freshness,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ListNodesRequest) Reset() {
	*x = ListNodesRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[19]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ListNodesRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ListNodesRequest) ProtoMessage() {}

func (x *ListNodesRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[19]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ListNodesRequest.ProtoReflect.Descriptor instead.
func (*ListNodesRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{19}
}

func (x *ListNodesRequest) GetFreshness() *Freshness {
	if x != nil {
		return x.Freshness
	}
	return nil
}

type ListNodesReply struct {
	state    protoimpl.MessageState `protogen:"open.v1"`
	Revision uint64                 `protobuf:"varint,1,opt,name=revision,proto3" json:"revision,omitempty"`
	// Sorted by name.
	Nodes         []*NodeView `protobuf:"bytes,2,rep,name=nodes,proto3" json:"nodes,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ListNodesReply) Reset() {
	*x = ListNodesReply{}
	mi := &file_quorate_v1_service_proto_msgTypes[20]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ListNodesReply) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ListNodesReply) ProtoMessage() {}

func (x *ListNodesReply) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[20]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ListNodesReply.ProtoReflect.Descriptor instead.
func (*ListNodesReply) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{20}
}

func (x *ListNodesReply) GetRevision() uint64 {
	if x != nil {
		return x.Revision
	}
	return 0
}

func (x *ListNodesReply) GetNodes() []*NodeView {
	if x != nil {
		return x.Nodes
	}
	return nil
}

type AdmitNodeRequest struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	Mutation      *Mutation              `protobuf:"bytes,1,opt,name=mutation,proto3" json:"mutation,omitempty"`
	Name          string                 `protobuf:"bytes,2,opt,name=name,proto3" json:"name,omitempty"`
	Admission     NodeAdmission          `protobuf:"varint,3,opt,name=admission,proto3,enum=quorate.v1.NodeAdmission" json:"admission,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *AdmitNodeRequest) Reset() {
	*x = AdmitNodeRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[21]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *AdmitNodeRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*AdmitNodeRequest) ProtoMessage() {}

func (x *AdmitNodeRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[21]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use AdmitNodeRequest.ProtoReflect.Descriptor instead.
func (*AdmitNodeRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{21}
}

func (x *AdmitNodeRequest) GetMutation() *Mutation {
	if x != nil {
		return x.Mutation
	}
	return nil
}

func (x *AdmitNodeRequest) GetName() string {
	if x != nil {
		return x.Name
	}
	return ""
}

func (x *AdmitNodeRequest) GetAdmission() NodeAdmission {
	if x != nil {
		return x.Admission
	}
	return NodeAdmission_NODE_ADMISSION_UNSPECIFIED
}

type RevokeSessionRequest struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	Mutation      *Mutation              `protobuf:"bytes,1,opt,name=mutation,proto3" json:"mutation,omitempty"`
	Session       uint64                 `protobuf:"varint,2,opt,name=session,proto3" json:"session,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *RevokeSessionRequest) Reset() {
	*x = RevokeSessionRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[22]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *RevokeSessionRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*RevokeSessionRequest) ProtoMessage() {}

func (x *RevokeSessionRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[22]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use RevokeSessionRequest.ProtoReflect.Descriptor instead.
func (*RevokeSessionRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{22}
}

func (x *RevokeSessionRequest) GetMutation() *Mutation {
	if x != nil {
		return x.Mutation
	}
	return nil
}

func (x *RevokeSessionRequest) GetSession() uint64 {
	if x != nil {
		return x.Session
	}
	return 0
}

type ChangeAccessRequest struct {
	state    protoimpl.MessageState `protogen:"open.v1"`
	Mutation *Mutation              `protobuf:"bytes,1,opt,name=mutation,proto3" json:"mutation,omitempty"`
	// Types that are valid to be assigned to Change:
	//
	//	*ChangeAccessRequest_Grant
	//	*ChangeAccessRequest_Revoke
	//	*ChangeAccessRequest_Enabled
	//	*ChangeAccessRequest_Require
	//	*ChangeAccessRequest_Recorded
	//	*ChangeAccessRequest_RecordedKeys
	//	*ChangeAccessRequest_RecordKeptMs
	Change        isChangeAccessRequest_Change `protobuf_oneof:"change"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ChangeAccessRequest) Reset() {
	*x = ChangeAccessRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[23]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ChangeAccessRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ChangeAccessRequest) ProtoMessage() {}

func (x *ChangeAccessRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[23]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ChangeAccessRequest.ProtoReflect.Descriptor instead.
func (*ChangeAccessRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{23}
}

func (x *ChangeAccessRequest) GetMutation() *Mutation {
	if x != nil {
		return x.Mutation
	}
	return nil
}

func (x *ChangeAccessRequest) GetChange() isChangeAccessRequest_Change {
	if x != nil {
		return x.Change
	}
	return nil
}

func (x *ChangeAccessRequest) GetGrant() *UserRole {
	if x != nil {
		if x, ok := x.Change.(*ChangeAccessRequest_Grant); ok {
			return x.Grant
		}
	}
	return nil
}

func (x *ChangeAccessRequest) GetRevoke() *UserRole {
	if x != nil {
		if x, ok := x.Change.(*ChangeAccessRequest_Revoke); ok {
			return x.Revoke
		}
	}
	return nil
}

func (x *ChangeAccessRequest) GetEnabled() bool {
	if x != nil {
		if x, ok := x.Change.(*ChangeAccessRequest_Enabled); ok {
			return x.Enabled
		}
	}
	return false
}

func (x *ChangeAccessRequest) GetRequire() *ApprovalRule {
	if x != nil {
		if x, ok := x.Change.(*ChangeAccessRequest_Require); ok {
			return x.Require
		}
	}
	return nil
}

func (x *ChangeAccessRequest) GetRecorded() bool {
	if x != nil {
		if x, ok := x.Change.(*ChangeAccessRequest_Recorded); ok {
			return x.Recorded
		}
	}
	return false
}

func (x *ChangeAccessRequest) GetRecordedKeys() *RecordedKeys {
	if x != nil {
		if x, ok := x.Change.(*ChangeAccessRequest_RecordedKeys); ok {
			return x.RecordedKeys
		}
	}
	return nil
}

func (x *ChangeAccessRequest) GetRecordKeptMs() uint64 {
	if x != nil {
		if x, ok := x.Change.(*ChangeAccessRequest_RecordKeptMs); ok {
			return x.RecordKeptMs
		}
	}
	return 0
}

type isChangeAccessRequest_Change interface {
	isChangeAccessRequest_Change()
}

type ChangeAccessRequest_Grant struct {
	Grant *UserRole `protobuf:"bytes,2,opt,name=grant,proto3,oneof"`
}

type ChangeAccessRequest_Revoke struct {
	Revoke *UserRole `protobuf:"bytes,3,opt,name=revoke,proto3,oneof"`
}

type ChangeAccessRequest_Enabled struct {
	Enabled bool `protobuf:"varint,4,opt,name=enabled,proto3,oneof"`
}

type ChangeAccessRequest_Require struct {
	Require *ApprovalRule `protobuf:"bytes,5,opt,name=require,proto3,oneof"`
}

type ChangeAccessRequest_Recorded struct {
	// Turns the record on or off.
	Recorded bool `protobuf:"varint,6,opt,name=recorded,proto3,oneof"`
}

type ChangeAccessRequest_RecordedKeys struct {
	RecordedKeys *RecordedKeys `protobuf:"bytes,7,opt,name=recorded_keys,json=recordedKeys,proto3,oneof"`
}

type ChangeAccessRequest_RecordKeptMs struct {
	// For how many milliseconds the record is kept; 0: for good.
	RecordKeptMs uint64 `protobuf:"varint,8,opt,name=record_kept_ms,json=recordKeptMs,proto3,oneof"`
}

func (*ChangeAccessRequest_Grant) isChangeAccessRequest_Change() {}

func (*ChangeAccessRequest_Revoke) isChangeAccessRequest_Change() {}

func (*ChangeAccessRequest_Enabled) isChangeAccessRequest_Change() {}

func (*ChangeAccessRequest_Require) isChangeAccessRequest_Change() {}

func (*ChangeAccessRequest_Recorded) isChangeAccessRequest_Change() {}

func (*ChangeAccessRequest_RecordedKeys) isChangeAccessRequest_Change() {}

func (*ChangeAccessRequest_RecordKeptMs) isChangeAccessRequest_Change() {}

type ListAccessRequest struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	Freshness     *Freshness             `protobuf:"bytes,1,opt,name=freshness,proto3" json:"freshness,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ListAccessRequest) Reset() {
	*x = ListAccessRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[24]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ListAccessRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ListAccessRequest) ProtoMessage() {}

func (x *ListAccessRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[24]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ListAccessRequest.ProtoReflect.Descriptor instead.
func (*ListAccessRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{24}
}

func (x *ListAccessRequest) GetFreshness() *Freshness {
	if x != nil {
		return x.Freshness
	}
	return nil
}

type ListAccessReply struct {
	state    protoimpl.MessageState `protogen:"open.v1"`
	Revision uint64                 `protobuf:"varint,1,opt,name=revision,proto3" json:"revision,omitempty"`
	// Whether access control is on.
	Enabled bool `protobuf:"varint,2,opt,name=enabled,proto3" json:"enabled,omitempty"`
	// Sorted by user.
	Roles []*UserRole `protobuf:"bytes,3,rep,name=roles,proto3" json:"roles,omitempty"`
	// The actions that need approvals.
	Rules         []*ApprovalRule `protobuf:"bytes,4,rep,name=rules,proto3" json:"rules,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ListAccessReply) Reset() {
	*x = ListAccessReply{}
	mi := &file_quorate_v1_service_proto_msgTypes[25]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ListAccessReply) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ListAccessReply) ProtoMessage() {}

func (x *ListAccessReply) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[25]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ListAccessReply.ProtoReflect.Descriptor instead.
func (*ListAccessReply) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{25}
}

func (x *ListAccessReply) GetRevision() uint64 {
	if x != nil {
		return x.Revision
	}
	return 0
}

func (x *ListAccessReply) GetEnabled() bool {
	if x != nil {
		return x.Enabled
	}
	return false
}

func (x *ListAccessReply) GetRoles() []*UserRole {
	if x != nil {
		return x.Roles
	}
	return nil
}

func (x *ListAccessReply) GetRules() []*ApprovalRule {
	if x != nil {
		return x.Rules
	}
	return nil
}

type ListChangesRequest struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	Freshness     *Freshness             `protobuf:"bytes,1,opt,name=freshness,proto3" json:"freshness,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ListChangesRequest) Reset() {
	*x = ListChangesRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[26]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ListChangesRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ListChangesRequest) ProtoMessage() {}

func (x *ListChangesRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[26]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ListChangesRequest.ProtoReflect.Descriptor instead.
func (*ListChangesRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{26}
}

func (x *ListChangesRequest) GetFreshness() *Freshness {
	if x != nil {
		return x.Freshness
	}
	return nil
}

type ListChangesReply struct {
	state    protoimpl.MessageState `protogen:"open.v1"`
	Revision uint64                 `protobuf:"varint,1,opt,name=revision,proto3" json:"revision,omitempty"`
	// Sorted by number.
	Waiting []*WaitingChange `protobuf:"bytes,2,rep,name=waiting,proto3" json:"waiting,omitempty"`
	// The last ones, the oldest first.
	Overrides     []*Override `protobuf:"bytes,3,rep,name=overrides,proto3" json:"overrides,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ListChangesReply) Reset() {
	*x = ListChangesReply{}
	mi := &file_quorate_v1_service_proto_msgTypes[27]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ListChangesReply) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ListChangesReply) ProtoMessage() {}

func (x *ListChangesReply) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[27]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ListChangesReply.ProtoReflect.Descriptor instead.
func (*ListChangesReply) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{27}
}

func (x *ListChangesReply) GetRevision() uint64 {
	if x != nil {
		return x.Revision
	}
	return 0
}

func (x *ListChangesReply) GetWaiting() []*WaitingChange {
	if x != nil {
		return x.Waiting
	}
	return nil
}

func (x *ListChangesReply) GetOverrides() []*Override {
	if x != nil {
		return x.Overrides
	}
	return nil
}

type DecideChangeRequest struct {
	state    protoimpl.MessageState `protogen:"open.v1"`
	Mutation *Mutation              `protobuf:"bytes,1,opt,name=mutation,proto3" json:"mutation,omitempty"`
	Number   uint64                 `protobuf:"varint,2,opt,name=number,proto3" json:"number,omitempty"`
	// Types that are valid to be assigned to Decision:
	//
	//	*DecideChangeRequest_Approve
	//	*DecideChangeRequest_Override
	Decision      isDecideChangeRequest_Decision `protobuf_oneof:"decision"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *DecideChangeRequest) Reset() {
	*x = DecideChangeRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[28]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *DecideChangeRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*DecideChangeRequest) ProtoMessage() {}

func (x *DecideChangeRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[28]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use DecideChangeRequest.ProtoReflect.Descriptor instead.
func (*DecideChangeRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{28}
}

func (x *DecideChangeRequest) GetMutation() *Mutation {
	if x != nil {
		return x.Mutation
	}
	return nil
}

func (x *DecideChangeRequest) GetNumber() uint64 {
	if x != nil {
		return x.Number
	}
	return 0
}

func (x *DecideChangeRequest) GetDecision() isDecideChangeRequest_Decision {
	if x != nil {
		return x.Decision
	}
	return nil
}

func (x *DecideChangeRequest) GetApprove() bool {
	if x != nil {
		if x, ok := x.Decision.(*DecideChangeRequest_Approve); ok {
			return x.Approve
		}
	}
	return false
}

func (x *DecideChangeRequest) GetOverride() string {
	if x != nil {
		if x, ok := x.Decision.(*DecideChangeRequest_Override); ok {
			return x.Override
		}
	}
	return ""
}

type isDecideChangeRequest_Decision interface {
	isDecideChangeRequest_Decision()
}

type DecideChangeRequest_Approve struct {
	// True: approve it; false: reject it.
	Approve bool `protobuf:"varint,3,opt,name=approve,proto3,oneof"`
}

type DecideChangeRequest_Override struct {
	// Make it without the missing approvals, for this reason. Takes the role admin.
	Override string `protobuf:"bytes,4,opt,name=override,proto3,oneof"`
}

func (*DecideChangeRequest_Approve) isDecideChangeRequest_Decision() {}

func (*DecideChangeRequest_Override) isDecideChangeRequest_Decision() {}

type DecideChangeReply struct {
	state    protoimpl.MessageState `protogen:"open.v1"`
	Revision uint64                 `protobuf:"varint,1,opt,name=revision,proto3" json:"revision,omitempty"`
	// How many approvals are still missing; 0: the change was made, or rejected.
	Missing       uint32 `protobuf:"varint,2,opt,name=missing,proto3" json:"missing,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *DecideChangeReply) Reset() {
	*x = DecideChangeReply{}
	mi := &file_quorate_v1_service_proto_msgTypes[29]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *DecideChangeReply) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*DecideChangeReply) ProtoMessage() {}

func (x *DecideChangeReply) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[29]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use DecideChangeReply.ProtoReflect.Descriptor instead.
func (*DecideChangeReply) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{29}
}

func (x *DecideChangeReply) GetRevision() uint64 {
	if x != nil {
		return x.Revision
	}
	return 0
}

func (x *DecideChangeReply) GetMissing() uint32 {
	if x != nil {
		return x.Missing
	}
	return 0
}

type ProveTenureRequest struct {
	state protoimpl.MessageState `protogen:"open.v1"`
	Group string                 `protobuf:"bytes,1,opt,name=group,proto3" json:"group,omitempty"`
	// The fencing token of the tenure to prove; 0: the current one.
	Token         uint64 `protobuf:"varint,2,opt,name=token,proto3" json:"token,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ProveTenureRequest) Reset() {
	*x = ProveTenureRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[30]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ProveTenureRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ProveTenureRequest) ProtoMessage() {}

func (x *ProveTenureRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[30]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ProveTenureRequest.ProtoReflect.Descriptor instead.
func (*ProveTenureRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{30}
}

func (x *ProveTenureRequest) GetGroup() string {
	if x != nil {
		return x.Group
	}
	return ""
}

func (x *ProveTenureRequest) GetToken() uint64 {
	if x != nil {
		return x.Token
	}
	return 0
}

type ProveTenureReply struct {
	state protoimpl.MessageState `protogen:"open.v1"`
	// A JSON Web Token.
	Proof         string `protobuf:"bytes,1,opt,name=proof,proto3" json:"proof,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ProveTenureReply) Reset() {
	*x = ProveTenureReply{}
	mi := &file_quorate_v1_service_proto_msgTypes[31]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ProveTenureReply) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ProveTenureReply) ProtoMessage() {}

func (x *ProveTenureReply) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[31]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ProveTenureReply.ProtoReflect.Descriptor instead.
func (*ProveTenureReply) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{31}
}

func (x *ProveTenureReply) GetProof() string {
	if x != nil {
		return x.Proof
	}
	return ""
}

type ListKeysRequest struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	Freshness     *Freshness             `protobuf:"bytes,1,opt,name=freshness,proto3" json:"freshness,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ListKeysRequest) Reset() {
	*x = ListKeysRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[32]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ListKeysRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ListKeysRequest) ProtoMessage() {}

func (x *ListKeysRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[32]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ListKeysRequest.ProtoReflect.Descriptor instead.
func (*ListKeysRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{32}
}

func (x *ListKeysRequest) GetFreshness() *Freshness {
	if x != nil {
		return x.Freshness
	}
	return nil
}

type ListKeysReply struct {
	state protoimpl.MessageState `protogen:"open.v1"`
	// The cluster, as its proofs name it.
	Issuer        string       `protobuf:"bytes,1,opt,name=issuer,proto3" json:"issuer,omitempty"`
	Keys          []*MemberKey `protobuf:"bytes,2,rep,name=keys,proto3" json:"keys,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ListKeysReply) Reset() {
	*x = ListKeysReply{}
	mi := &file_quorate_v1_service_proto_msgTypes[33]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ListKeysReply) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ListKeysReply) ProtoMessage() {}

func (x *ListKeysReply) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[33]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ListKeysReply.ProtoReflect.Descriptor instead.
func (*ListKeysReply) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{33}
}

func (x *ListKeysReply) GetIssuer() string {
	if x != nil {
		return x.Issuer
	}
	return ""
}

func (x *ListKeysReply) GetKeys() []*MemberKey {
	if x != nil {
		return x.Keys
	}
	return nil
}

type ListKeyHistoryReply struct {
	state protoimpl.MessageState `protogen:"open.v1"`
	// In the encoding of `quorate_record::KeyHistory`; see docs/guides/audit.md#keys.
	History       []byte `protobuf:"bytes,1,opt,name=history,proto3" json:"history,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ListKeyHistoryReply) Reset() {
	*x = ListKeyHistoryReply{}
	mi := &file_quorate_v1_service_proto_msgTypes[34]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ListKeyHistoryReply) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ListKeyHistoryReply) ProtoMessage() {}

func (x *ListKeyHistoryReply) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[34]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ListKeyHistoryReply.ProtoReflect.Descriptor instead.
func (*ListKeyHistoryReply) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{34}
}

func (x *ListKeyHistoryReply) GetHistory() []byte {
	if x != nil {
		return x.History
	}
	return nil
}

type MemberKey struct {
	state  protoimpl.MessageState `protogen:"open.v1"`
	Member uint64                 `protobuf:"varint,1,opt,name=member,proto3" json:"member,omitempty"`
	// The Ed25519 public key: 32 bytes.
	Key           []byte `protobuf:"bytes,2,opt,name=key,proto3" json:"key,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *MemberKey) Reset() {
	*x = MemberKey{}
	mi := &file_quorate_v1_service_proto_msgTypes[35]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *MemberKey) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*MemberKey) ProtoMessage() {}

func (x *MemberKey) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[35]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use MemberKey.ProtoReflect.Descriptor instead.
func (*MemberKey) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{35}
}

func (x *MemberKey) GetMember() uint64 {
	if x != nil {
		return x.Member
	}
	return 0
}

func (x *MemberKey) GetKey() []byte {
	if x != nil {
		return x.Key
	}
	return nil
}

type ReadRecordRequest struct {
	state     protoimpl.MessageState `protogen:"open.v1"`
	Freshness *Freshness             `protobuf:"bytes,1,opt,name=freshness,proto3" json:"freshness,omitempty"`
	// The number of the first item.
	From uint64 `protobuf:"varint,2,opt,name=from,proto3" json:"from,omitempty"`
	// At most so many items.
	ItemsMax uint32 `protobuf:"varint,3,opt,name=items_max,json=itemsMax,proto3" json:"items_max,omitempty"`
	// Only items that tell of this.
	About         *RecordSubject `protobuf:"bytes,4,opt,name=about,proto3" json:"about,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ReadRecordRequest) Reset() {
	*x = ReadRecordRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[36]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ReadRecordRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ReadRecordRequest) ProtoMessage() {}

func (x *ReadRecordRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[36]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ReadRecordRequest.ProtoReflect.Descriptor instead.
func (*ReadRecordRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{36}
}

func (x *ReadRecordRequest) GetFreshness() *Freshness {
	if x != nil {
		return x.Freshness
	}
	return nil
}

func (x *ReadRecordRequest) GetFrom() uint64 {
	if x != nil {
		return x.From
	}
	return 0
}

func (x *ReadRecordRequest) GetItemsMax() uint32 {
	if x != nil {
		return x.ItemsMax
	}
	return 0
}

func (x *ReadRecordRequest) GetAbout() *RecordSubject {
	if x != nil {
		return x.About
	}
	return nil
}

// What people ask the record about.
type RecordSubject struct {
	state protoimpl.MessageState `protogen:"open.v1"`
	// Types that are valid to be assigned to Subject:
	//
	//	*RecordSubject_Group
	//	*RecordSubject_Node
	//	*RecordSubject_User
	//	*RecordSubject_Key
	//	*RecordSubject_Servers
	Subject       isRecordSubject_Subject `protobuf_oneof:"subject"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *RecordSubject) Reset() {
	*x = RecordSubject{}
	mi := &file_quorate_v1_service_proto_msgTypes[37]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *RecordSubject) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*RecordSubject) ProtoMessage() {}

func (x *RecordSubject) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[37]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use RecordSubject.ProtoReflect.Descriptor instead.
func (*RecordSubject) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{37}
}

func (x *RecordSubject) GetSubject() isRecordSubject_Subject {
	if x != nil {
		return x.Subject
	}
	return nil
}

func (x *RecordSubject) GetGroup() string {
	if x != nil {
		if x, ok := x.Subject.(*RecordSubject_Group); ok {
			return x.Group
		}
	}
	return ""
}

func (x *RecordSubject) GetNode() string {
	if x != nil {
		if x, ok := x.Subject.(*RecordSubject_Node); ok {
			return x.Node
		}
	}
	return ""
}

func (x *RecordSubject) GetUser() string {
	if x != nil {
		if x, ok := x.Subject.(*RecordSubject_User); ok {
			return x.User
		}
	}
	return ""
}

func (x *RecordSubject) GetKey() []byte {
	if x != nil {
		if x, ok := x.Subject.(*RecordSubject_Key); ok {
			return x.Key
		}
	}
	return nil
}

func (x *RecordSubject) GetServers() bool {
	if x != nil {
		if x, ok := x.Subject.(*RecordSubject_Servers); ok {
			return x.Servers
		}
	}
	return false
}

type isRecordSubject_Subject interface {
	isRecordSubject_Subject()
}

type RecordSubject_Group struct {
	Group string `protobuf:"bytes,1,opt,name=group,proto3,oneof"`
}

type RecordSubject_Node struct {
	Node string `protobuf:"bytes,2,opt,name=node,proto3,oneof"`
}

type RecordSubject_User struct {
	User string `protobuf:"bytes,3,opt,name=user,proto3,oneof"`
}

type RecordSubject_Key struct {
	Key []byte `protobuf:"bytes,4,opt,name=key,proto3,oneof"`
}

type RecordSubject_Servers struct {
	// The servers: who leads them, and which there are.
	Servers bool `protobuf:"varint,5,opt,name=servers,proto3,oneof"`
}

func (*RecordSubject_Group) isRecordSubject_Subject() {}

func (*RecordSubject_Node) isRecordSubject_Subject() {}

func (*RecordSubject_User) isRecordSubject_Subject() {}

func (*RecordSubject_Key) isRecordSubject_Subject() {}

func (*RecordSubject_Servers) isRecordSubject_Subject() {}

type ReadRecordReply struct {
	state protoimpl.MessageState `protogen:"open.v1"`
	// The number of each item.
	Numbers []uint64 `protobuf:"varint,1,rep,packed,name=numbers,proto3" json:"numbers,omitempty"`
	Items   [][]byte `protobuf:"bytes,2,rep,name=items,proto3" json:"items,omitempty"`
	// Where to read on.
	Next uint64 `protobuf:"varint,3,opt,name=next,proto3" json:"next,omitempty"`
	// This server has all items from this number on.
	CompleteFrom uint64 `protobuf:"varint,4,opt,name=complete_from,json=completeFrom,proto3" json:"complete_from,omitempty"`
	// How many items the record has.
	Size uint64 `protobuf:"varint,5,opt,name=size,proto3" json:"size,omitempty"`
	// Whether changes are recorded.
	IsOn bool `protobuf:"varint,6,opt,name=is_on,json=isOn,proto3" json:"is_on,omitempty"`
	// The beginnings of keys whose changes are recorded, too.
	KeyPrefixes []string `protobuf:"bytes,7,rep,name=key_prefixes,json=keyPrefixes,proto3" json:"key_prefixes,omitempty"`
	// For how many milliseconds items are kept; 0: for good.
	KeptMs uint64 `protobuf:"varint,8,opt,name=kept_ms,json=keptMs,proto3" json:"kept_ms,omitempty"`
	// The tree over all items, signed by the server: a C2SP checkpoint.
	Checkpoint    string `protobuf:"bytes,9,opt,name=checkpoint,proto3" json:"checkpoint,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ReadRecordReply) Reset() {
	*x = ReadRecordReply{}
	mi := &file_quorate_v1_service_proto_msgTypes[38]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ReadRecordReply) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ReadRecordReply) ProtoMessage() {}

func (x *ReadRecordReply) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[38]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ReadRecordReply.ProtoReflect.Descriptor instead.
func (*ReadRecordReply) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{38}
}

func (x *ReadRecordReply) GetNumbers() []uint64 {
	if x != nil {
		return x.Numbers
	}
	return nil
}

func (x *ReadRecordReply) GetItems() [][]byte {
	if x != nil {
		return x.Items
	}
	return nil
}

func (x *ReadRecordReply) GetNext() uint64 {
	if x != nil {
		return x.Next
	}
	return 0
}

func (x *ReadRecordReply) GetCompleteFrom() uint64 {
	if x != nil {
		return x.CompleteFrom
	}
	return 0
}

func (x *ReadRecordReply) GetSize() uint64 {
	if x != nil {
		return x.Size
	}
	return 0
}

func (x *ReadRecordReply) GetIsOn() bool {
	if x != nil {
		return x.IsOn
	}
	return false
}

func (x *ReadRecordReply) GetKeyPrefixes() []string {
	if x != nil {
		return x.KeyPrefixes
	}
	return nil
}

func (x *ReadRecordReply) GetKeptMs() uint64 {
	if x != nil {
		return x.KeptMs
	}
	return 0
}

func (x *ReadRecordReply) GetCheckpoint() string {
	if x != nil {
		return x.Checkpoint
	}
	return ""
}

type ProveRecordRequest struct {
	state     protoimpl.MessageState `protogen:"open.v1"`
	Freshness *Freshness             `protobuf:"bytes,1,opt,name=freshness,proto3" json:"freshness,omitempty"`
	// Types that are valid to be assigned to What:
	//
	//	*ProveRecordRequest_Item
	//	*ProveRecordRequest_SizeBefore
	What          isProveRecordRequest_What `protobuf_oneof:"what"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ProveRecordRequest) Reset() {
	*x = ProveRecordRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[39]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ProveRecordRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ProveRecordRequest) ProtoMessage() {}

func (x *ProveRecordRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[39]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ProveRecordRequest.ProtoReflect.Descriptor instead.
func (*ProveRecordRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{39}
}

func (x *ProveRecordRequest) GetFreshness() *Freshness {
	if x != nil {
		return x.Freshness
	}
	return nil
}

func (x *ProveRecordRequest) GetWhat() isProveRecordRequest_What {
	if x != nil {
		return x.What
	}
	return nil
}

func (x *ProveRecordRequest) GetItem() uint64 {
	if x != nil {
		if x, ok := x.What.(*ProveRecordRequest_Item); ok {
			return x.Item
		}
	}
	return 0
}

func (x *ProveRecordRequest) GetSizeBefore() uint64 {
	if x != nil {
		if x, ok := x.What.(*ProveRecordRequest_SizeBefore); ok {
			return x.SizeBefore
		}
	}
	return 0
}

type isProveRecordRequest_What interface {
	isProveRecordRequest_What()
}

type ProveRecordRequest_Item struct {
	// That the item with this number is in the record.
	Item uint64 `protobuf:"varint,2,opt,name=item,proto3,oneof"`
}

type ProveRecordRequest_SizeBefore struct {
	// That the record begins with the one that had so many items.
	SizeBefore uint64 `protobuf:"varint,3,opt,name=size_before,json=sizeBefore,proto3,oneof"`
}

func (*ProveRecordRequest_Item) isProveRecordRequest_What() {}

func (*ProveRecordRequest_SizeBefore) isProveRecordRequest_What() {}

type ProveRecordReply struct {
	state protoimpl.MessageState `protogen:"open.v1"`
	// The record that it is proven for.
	Checkpoint string `protobuf:"bytes,1,opt,name=checkpoint,proto3" json:"checkpoint,omitempty"`
	// As in RFC 6962, sections 2.1.1 and 2.1.2.
	Hashes        [][]byte `protobuf:"bytes,2,rep,name=hashes,proto3" json:"hashes,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ProveRecordReply) Reset() {
	*x = ProveRecordReply{}
	mi := &file_quorate_v1_service_proto_msgTypes[40]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ProveRecordReply) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ProveRecordReply) ProtoMessage() {}

func (x *ProveRecordReply) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[40]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ProveRecordReply.ProtoReflect.Descriptor instead.
func (*ProveRecordReply) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{40}
}

func (x *ProveRecordReply) GetCheckpoint() string {
	if x != nil {
		return x.Checkpoint
	}
	return ""
}

func (x *ProveRecordReply) GetHashes() [][]byte {
	if x != nil {
		return x.Hashes
	}
	return nil
}

// Whether the record tells of changes of the keys that begin like this.
type RecordedKeys struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	Prefix        string                 `protobuf:"bytes,1,opt,name=prefix,proto3" json:"prefix,omitempty"`
	Recorded      bool                   `protobuf:"varint,2,opt,name=recorded,proto3" json:"recorded,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *RecordedKeys) Reset() {
	*x = RecordedKeys{}
	mi := &file_quorate_v1_service_proto_msgTypes[41]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *RecordedKeys) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*RecordedKeys) ProtoMessage() {}

func (x *RecordedKeys) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[41]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use RecordedKeys.ProtoReflect.Descriptor instead.
func (*RecordedKeys) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{41}
}

func (x *RecordedKeys) GetPrefix() string {
	if x != nil {
		return x.Prefix
	}
	return ""
}

func (x *RecordedKeys) GetRecorded() bool {
	if x != nil {
		return x.Recorded
	}
	return false
}

type StartOperationRequest struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	Mutation      *Mutation              `protobuf:"bytes,1,opt,name=mutation,proto3" json:"mutation,omitempty"`
	Plan          *OperationPlan         `protobuf:"bytes,2,opt,name=plan,proto3" json:"plan,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *StartOperationRequest) Reset() {
	*x = StartOperationRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[42]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *StartOperationRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*StartOperationRequest) ProtoMessage() {}

func (x *StartOperationRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[42]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use StartOperationRequest.ProtoReflect.Descriptor instead.
func (*StartOperationRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{42}
}

func (x *StartOperationRequest) GetMutation() *Mutation {
	if x != nil {
		return x.Mutation
	}
	return nil
}

func (x *StartOperationRequest) GetPlan() *OperationPlan {
	if x != nil {
		return x.Plan
	}
	return nil
}

type StartOperationReply struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	Revision      uint64                 `protobuf:"varint,1,opt,name=revision,proto3" json:"revision,omitempty"`
	Number        uint64                 `protobuf:"varint,2,opt,name=number,proto3" json:"number,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *StartOperationReply) Reset() {
	*x = StartOperationReply{}
	mi := &file_quorate_v1_service_proto_msgTypes[43]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *StartOperationReply) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*StartOperationReply) ProtoMessage() {}

func (x *StartOperationReply) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[43]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use StartOperationReply.ProtoReflect.Descriptor instead.
func (*StartOperationReply) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{43}
}

func (x *StartOperationReply) GetRevision() uint64 {
	if x != nil {
		return x.Revision
	}
	return 0
}

func (x *StartOperationReply) GetNumber() uint64 {
	if x != nil {
		return x.Number
	}
	return 0
}

type ListOperationsRequest struct {
	state     protoimpl.MessageState `protogen:"open.v1"`
	Freshness *Freshness             `protobuf:"bytes,1,opt,name=freshness,proto3" json:"freshness,omitempty"`
	// Only this one, with all its steps; 0: all, without.
	Number        uint64 `protobuf:"varint,2,opt,name=number,proto3" json:"number,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ListOperationsRequest) Reset() {
	*x = ListOperationsRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[44]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ListOperationsRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ListOperationsRequest) ProtoMessage() {}

func (x *ListOperationsRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[44]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ListOperationsRequest.ProtoReflect.Descriptor instead.
func (*ListOperationsRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{44}
}

func (x *ListOperationsRequest) GetFreshness() *Freshness {
	if x != nil {
		return x.Freshness
	}
	return nil
}

func (x *ListOperationsRequest) GetNumber() uint64 {
	if x != nil {
		return x.Number
	}
	return 0
}

type SteerOperationRequest struct {
	state    protoimpl.MessageState `protogen:"open.v1"`
	Mutation *Mutation              `protobuf:"bytes,1,opt,name=mutation,proto3" json:"mutation,omitempty"`
	Number   uint64                 `protobuf:"varint,2,opt,name=number,proto3" json:"number,omitempty"`
	// Types that are valid to be assigned to Order:
	//
	//	*SteerOperationRequest_Pause
	//	*SteerOperationRequest_Resume
	//	*SteerOperationRequest_Retry
	//	*SteerOperationRequest_Skip
	//	*SteerOperationRequest_Abort
	Order         isSteerOperationRequest_Order `protobuf_oneof:"order"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *SteerOperationRequest) Reset() {
	*x = SteerOperationRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[45]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *SteerOperationRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*SteerOperationRequest) ProtoMessage() {}

func (x *SteerOperationRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[45]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use SteerOperationRequest.ProtoReflect.Descriptor instead.
func (*SteerOperationRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{45}
}

func (x *SteerOperationRequest) GetMutation() *Mutation {
	if x != nil {
		return x.Mutation
	}
	return nil
}

func (x *SteerOperationRequest) GetNumber() uint64 {
	if x != nil {
		return x.Number
	}
	return 0
}

func (x *SteerOperationRequest) GetOrder() isSteerOperationRequest_Order {
	if x != nil {
		return x.Order
	}
	return nil
}

func (x *SteerOperationRequest) GetPause() bool {
	if x != nil {
		if x, ok := x.Order.(*SteerOperationRequest_Pause); ok {
			return x.Pause
		}
	}
	return false
}

func (x *SteerOperationRequest) GetResume() bool {
	if x != nil {
		if x, ok := x.Order.(*SteerOperationRequest_Resume); ok {
			return x.Resume
		}
	}
	return false
}

func (x *SteerOperationRequest) GetRetry() bool {
	if x != nil {
		if x, ok := x.Order.(*SteerOperationRequest_Retry); ok {
			return x.Retry
		}
	}
	return false
}

func (x *SteerOperationRequest) GetSkip() uint32 {
	if x != nil {
		if x, ok := x.Order.(*SteerOperationRequest_Skip); ok {
			return x.Skip
		}
	}
	return 0
}

func (x *SteerOperationRequest) GetAbort() bool {
	if x != nil {
		if x, ok := x.Order.(*SteerOperationRequest_Abort); ok {
			return x.Abort
		}
	}
	return false
}

type isSteerOperationRequest_Order interface {
	isSteerOperationRequest_Order()
}

type SteerOperationRequest_Pause struct {
	// Begin no more steps.
	Pause bool `protobuf:"varint,3,opt,name=pause,proto3,oneof"`
}

type SteerOperationRequest_Resume struct {
	Resume bool `protobuf:"varint,4,opt,name=resume,proto3,oneof"`
}

type SteerOperationRequest_Retry struct {
	// Try failed steps again, and go on.
	Retry bool `protobuf:"varint,5,opt,name=retry,proto3,oneof"`
}

type SteerOperationRequest_Skip struct {
	// Leave out this step.
	Skip uint32 `protobuf:"varint,6,opt,name=skip,proto3,oneof"`
}

type SteerOperationRequest_Abort struct {
	// Undo what was done, in reverse order.
	Abort bool `protobuf:"varint,7,opt,name=abort,proto3,oneof"`
}

func (*SteerOperationRequest_Pause) isSteerOperationRequest_Order() {}

func (*SteerOperationRequest_Resume) isSteerOperationRequest_Order() {}

func (*SteerOperationRequest_Retry) isSteerOperationRequest_Order() {}

func (*SteerOperationRequest_Skip) isSteerOperationRequest_Order() {}

func (*SteerOperationRequest_Abort) isSteerOperationRequest_Order() {}

type TakeStepsRequest struct {
	state   protoimpl.MessageState `protogen:"open.v1"`
	Session *SessionKey            `protobuf:"bytes,1,opt,name=session,proto3" json:"session,omitempty"`
	// The revision of the last answer; 0: there was none.
	Known         uint64 `protobuf:"varint,2,opt,name=known,proto3" json:"known,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *TakeStepsRequest) Reset() {
	*x = TakeStepsRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[46]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *TakeStepsRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*TakeStepsRequest) ProtoMessage() {}

func (x *TakeStepsRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[46]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use TakeStepsRequest.ProtoReflect.Descriptor instead.
func (*TakeStepsRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{46}
}

func (x *TakeStepsRequest) GetSession() *SessionKey {
	if x != nil {
		return x.Session
	}
	return nil
}

func (x *TakeStepsRequest) GetKnown() uint64 {
	if x != nil {
		return x.Known
	}
	return 0
}

type ReportStepRequest struct {
	state     protoimpl.MessageState `protogen:"open.v1"`
	Mutation  *Mutation              `protobuf:"bytes,1,opt,name=mutation,proto3" json:"mutation,omitempty"`
	Session   *SessionKey            `protobuf:"bytes,2,opt,name=session,proto3" json:"session,omitempty"`
	Operation uint64                 `protobuf:"varint,3,opt,name=operation,proto3" json:"operation,omitempty"`
	Step      uint32                 `protobuf:"varint,4,opt,name=step,proto3" json:"step,omitempty"`
	Attempt   uint32                 `protobuf:"varint,5,opt,name=attempt,proto3" json:"attempt,omitempty"`
	// Types that are valid to be assigned to Result:
	//
	//	*ReportStepRequest_Done
	//	*ReportStepRequest_Failed
	//	*ReportStepRequest_Running
	Result        isReportStepRequest_Result `protobuf_oneof:"result"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ReportStepRequest) Reset() {
	*x = ReportStepRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[47]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ReportStepRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ReportStepRequest) ProtoMessage() {}

func (x *ReportStepRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[47]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ReportStepRequest.ProtoReflect.Descriptor instead.
func (*ReportStepRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{47}
}

func (x *ReportStepRequest) GetMutation() *Mutation {
	if x != nil {
		return x.Mutation
	}
	return nil
}

func (x *ReportStepRequest) GetSession() *SessionKey {
	if x != nil {
		return x.Session
	}
	return nil
}

func (x *ReportStepRequest) GetOperation() uint64 {
	if x != nil {
		return x.Operation
	}
	return 0
}

func (x *ReportStepRequest) GetStep() uint32 {
	if x != nil {
		return x.Step
	}
	return 0
}

func (x *ReportStepRequest) GetAttempt() uint32 {
	if x != nil {
		return x.Attempt
	}
	return 0
}

func (x *ReportStepRequest) GetResult() isReportStepRequest_Result {
	if x != nil {
		return x.Result
	}
	return nil
}

func (x *ReportStepRequest) GetDone() bool {
	if x != nil {
		if x, ok := x.Result.(*ReportStepRequest_Done); ok {
			return x.Done
		}
	}
	return false
}

func (x *ReportStepRequest) GetFailed() string {
	if x != nil {
		if x, ok := x.Result.(*ReportStepRequest_Failed); ok {
			return x.Failed
		}
	}
	return ""
}

func (x *ReportStepRequest) GetRunning() string {
	if x != nil {
		if x, ok := x.Result.(*ReportStepRequest_Running); ok {
			return x.Running
		}
	}
	return ""
}

type isReportStepRequest_Result interface {
	isReportStepRequest_Result()
}

type ReportStepRequest_Done struct {
	Done bool `protobuf:"varint,6,opt,name=done,proto3,oneof"`
}

type ReportStepRequest_Failed struct {
	// Why.
	Failed string `protobuf:"bytes,7,opt,name=failed,proto3,oneof"`
}

type ReportStepRequest_Running struct {
	// How far it is, for people.
	Running string `protobuf:"bytes,8,opt,name=running,proto3,oneof"`
}

func (*ReportStepRequest_Done) isReportStepRequest_Result() {}

func (*ReportStepRequest_Failed) isReportStepRequest_Result() {}

func (*ReportStepRequest_Running) isReportStepRequest_Result() {}

type CreateShardsRequest struct {
	state    protoimpl.MessageState `protogen:"open.v1"`
	Mutation *Mutation              `protobuf:"bytes,1,opt,name=mutation,proto3" json:"mutation,omitempty"`
	// Its name, with which those of its groups begin.
	Set           string     `protobuf:"bytes,2,opt,name=set,proto3" json:"set,omitempty"`
	Count         uint32     `protobuf:"varint,3,opt,name=count,proto3" json:"count,omitempty"`
	Spec          *ShardSpec `protobuf:"bytes,4,opt,name=spec,proto3" json:"spec,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *CreateShardsRequest) Reset() {
	*x = CreateShardsRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[48]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *CreateShardsRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*CreateShardsRequest) ProtoMessage() {}

func (x *CreateShardsRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[48]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use CreateShardsRequest.ProtoReflect.Descriptor instead.
func (*CreateShardsRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{48}
}

func (x *CreateShardsRequest) GetMutation() *Mutation {
	if x != nil {
		return x.Mutation
	}
	return nil
}

func (x *CreateShardsRequest) GetSet() string {
	if x != nil {
		return x.Set
	}
	return ""
}

func (x *CreateShardsRequest) GetCount() uint32 {
	if x != nil {
		return x.Count
	}
	return 0
}

func (x *CreateShardsRequest) GetSpec() *ShardSpec {
	if x != nil {
		return x.Spec
	}
	return nil
}

type ListShardsRequest struct {
	state     protoimpl.MessageState `protogen:"open.v1"`
	Freshness *Freshness             `protobuf:"bytes,1,opt,name=freshness,proto3" json:"freshness,omitempty"`
	// Also the shards of this set.
	Set string `protobuf:"bytes,2,opt,name=set,proto3" json:"set,omitempty"`
	// Also what this order would do.
	Preview *ShardOrder `protobuf:"bytes,3,opt,name=preview,proto3" json:"preview,omitempty"`
	// Only this shard, and nothing else.
	Shard         string `protobuf:"bytes,4,opt,name=shard,proto3" json:"shard,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ListShardsRequest) Reset() {
	*x = ListShardsRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[49]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ListShardsRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ListShardsRequest) ProtoMessage() {}

func (x *ListShardsRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[49]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ListShardsRequest.ProtoReflect.Descriptor instead.
func (*ListShardsRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{49}
}

func (x *ListShardsRequest) GetFreshness() *Freshness {
	if x != nil {
		return x.Freshness
	}
	return nil
}

func (x *ListShardsRequest) GetSet() string {
	if x != nil {
		return x.Set
	}
	return ""
}

func (x *ListShardsRequest) GetPreview() *ShardOrder {
	if x != nil {
		return x.Preview
	}
	return nil
}

func (x *ListShardsRequest) GetShard() string {
	if x != nil {
		return x.Shard
	}
	return ""
}

type ListShardsReply struct {
	state    protoimpl.MessageState `protogen:"open.v1"`
	Revision uint64                 `protobuf:"varint,1,opt,name=revision,proto3" json:"revision,omitempty"`
	Sets     []*ShardSetView        `protobuf:"bytes,2,rep,name=sets,proto3" json:"sets,omitempty"`
	Hosts    []*ShardHostView       `protobuf:"bytes,3,rep,name=hosts,proto3" json:"hosts,omitempty"`
	Shards   []*ShardView           `protobuf:"bytes,4,rep,name=shards,proto3" json:"shards,omitempty"`
	Moves    []*ShardMove           `protobuf:"bytes,5,rep,name=moves,proto3" json:"moves,omitempty"`
	// What else would come of it, for people.
	Effect        string `protobuf:"bytes,6,opt,name=effect,proto3" json:"effect,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ListShardsReply) Reset() {
	*x = ListShardsReply{}
	mi := &file_quorate_v1_service_proto_msgTypes[50]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ListShardsReply) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ListShardsReply) ProtoMessage() {}

func (x *ListShardsReply) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[50]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ListShardsReply.ProtoReflect.Descriptor instead.
func (*ListShardsReply) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{50}
}

func (x *ListShardsReply) GetRevision() uint64 {
	if x != nil {
		return x.Revision
	}
	return 0
}

func (x *ListShardsReply) GetSets() []*ShardSetView {
	if x != nil {
		return x.Sets
	}
	return nil
}

func (x *ListShardsReply) GetHosts() []*ShardHostView {
	if x != nil {
		return x.Hosts
	}
	return nil
}

func (x *ListShardsReply) GetShards() []*ShardView {
	if x != nil {
		return x.Shards
	}
	return nil
}

func (x *ListShardsReply) GetMoves() []*ShardMove {
	if x != nil {
		return x.Moves
	}
	return nil
}

func (x *ListShardsReply) GetEffect() string {
	if x != nil {
		return x.Effect
	}
	return ""
}

type SteerShardsRequest struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	Mutation      *Mutation              `protobuf:"bytes,1,opt,name=mutation,proto3" json:"mutation,omitempty"`
	Order         *ShardOrder            `protobuf:"bytes,2,opt,name=order,proto3" json:"order,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *SteerShardsRequest) Reset() {
	*x = SteerShardsRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[51]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *SteerShardsRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*SteerShardsRequest) ProtoMessage() {}

func (x *SteerShardsRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[51]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use SteerShardsRequest.ProtoReflect.Descriptor instead.
func (*SteerShardsRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{51}
}

func (x *SteerShardsRequest) GetMutation() *Mutation {
	if x != nil {
		return x.Mutation
	}
	return nil
}

func (x *SteerShardsRequest) GetOrder() *ShardOrder {
	if x != nil {
		return x.Order
	}
	return nil
}

type HostShardsRequest struct {
	state    protoimpl.MessageState `protogen:"open.v1"`
	Mutation *Mutation              `protobuf:"bytes,1,opt,name=mutation,proto3" json:"mutation,omitempty"`
	Session  *SessionKey            `protobuf:"bytes,2,opt,name=session,proto3" json:"session,omitempty"`
	Set      string                 `protobuf:"bytes,3,opt,name=set,proto3" json:"set,omitempty"`
	// How much each shard that the session leads adds to its node's load.
	Loads         map[string]uint32 `protobuf:"bytes,4,rep,name=loads,proto3" json:"loads,omitempty" protobuf_key:"bytes,1,opt,name=key" protobuf_val:"varint,2,opt,name=value"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *HostShardsRequest) Reset() {
	*x = HostShardsRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[52]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *HostShardsRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*HostShardsRequest) ProtoMessage() {}

func (x *HostShardsRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[52]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use HostShardsRequest.ProtoReflect.Descriptor instead.
func (*HostShardsRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{52}
}

func (x *HostShardsRequest) GetMutation() *Mutation {
	if x != nil {
		return x.Mutation
	}
	return nil
}

func (x *HostShardsRequest) GetSession() *SessionKey {
	if x != nil {
		return x.Session
	}
	return nil
}

func (x *HostShardsRequest) GetSet() string {
	if x != nil {
		return x.Set
	}
	return ""
}

func (x *HostShardsRequest) GetLoads() map[string]uint32 {
	if x != nil {
		return x.Loads
	}
	return nil
}

type TakeShardsRequest struct {
	state   protoimpl.MessageState `protogen:"open.v1"`
	Session *SessionKey            `protobuf:"bytes,1,opt,name=session,proto3" json:"session,omitempty"`
	// The revision of the last answer; 0: there was none.
	Known         uint64 `protobuf:"varint,2,opt,name=known,proto3" json:"known,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *TakeShardsRequest) Reset() {
	*x = TakeShardsRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[53]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *TakeShardsRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*TakeShardsRequest) ProtoMessage() {}

func (x *TakeShardsRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[53]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use TakeShardsRequest.ProtoReflect.Descriptor instead.
func (*TakeShardsRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{53}
}

func (x *TakeShardsRequest) GetSession() *SessionKey {
	if x != nil {
		return x.Session
	}
	return nil
}

func (x *TakeShardsRequest) GetKnown() uint64 {
	if x != nil {
		return x.Known
	}
	return 0
}

type TakeShardsReply struct {
	state protoimpl.MessageState `protogen:"open.v1"`
	// The shards that changed since, and that the node hosts.
	Hosted []*HostedShard `protobuf:"bytes,1,rep,name=hosted,proto3" json:"hosted,omitempty"`
	// The shards that changed since, and that it does not host.
	Others []string `protobuf:"bytes,2,rep,name=others,proto3" json:"others,omitempty"`
	// How many it hosts in all. Who knows of another number has missed a deletion: ask from 0.
	// Delete only the shards in `others`, and those that this session was told to host and that an
	// answer from 0 omits. Keep all other data: a restored cluster may have forgotten its shard.
	Count         uint32 `protobuf:"varint,3,opt,name=count,proto3" json:"count,omitempty"`
	Revision      uint64 `protobuf:"varint,4,opt,name=revision,proto3" json:"revision,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *TakeShardsReply) Reset() {
	*x = TakeShardsReply{}
	mi := &file_quorate_v1_service_proto_msgTypes[54]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *TakeShardsReply) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*TakeShardsReply) ProtoMessage() {}

func (x *TakeShardsReply) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[54]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use TakeShardsReply.ProtoReflect.Descriptor instead.
func (*TakeShardsReply) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{54}
}

func (x *TakeShardsReply) GetHosted() []*HostedShard {
	if x != nil {
		return x.Hosted
	}
	return nil
}

func (x *TakeShardsReply) GetOthers() []string {
	if x != nil {
		return x.Others
	}
	return nil
}

func (x *TakeShardsReply) GetCount() uint32 {
	if x != nil {
		return x.Count
	}
	return 0
}

func (x *TakeShardsReply) GetRevision() uint64 {
	if x != nil {
		return x.Revision
	}
	return 0
}

type FinishMergeRequest struct {
	state    protoimpl.MessageState `protogen:"open.v1"`
	Mutation *Mutation              `protobuf:"bytes,1,opt,name=mutation,proto3" json:"mutation,omitempty"`
	Session  *SessionKey            `protobuf:"bytes,2,opt,name=session,proto3" json:"session,omitempty"`
	// The shard that ends.
	Shard         string `protobuf:"bytes,3,opt,name=shard,proto3" json:"shard,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *FinishMergeRequest) Reset() {
	*x = FinishMergeRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[55]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *FinishMergeRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*FinishMergeRequest) ProtoMessage() {}

func (x *FinishMergeRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[55]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use FinishMergeRequest.ProtoReflect.Descriptor instead.
func (*FinishMergeRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{55}
}

func (x *FinishMergeRequest) GetMutation() *Mutation {
	if x != nil {
		return x.Mutation
	}
	return nil
}

func (x *FinishMergeRequest) GetSession() *SessionKey {
	if x != nil {
		return x.Session
	}
	return nil
}

func (x *FinishMergeRequest) GetShard() string {
	if x != nil {
		return x.Shard
	}
	return ""
}

type HostReplicasRequest struct {
	state   protoimpl.MessageState `protogen:"open.v1"`
	Session *SessionKey            `protobuf:"bytes,1,opt,name=session,proto3" json:"session,omitempty"`
	Set     string                 `protobuf:"bytes,2,opt,name=set,proto3" json:"set,omitempty"`
	// All copies of this set on the node's disk.
	Stored        []*ShardKey `protobuf:"bytes,3,rep,name=stored,proto3" json:"stored,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *HostReplicasRequest) Reset() {
	*x = HostReplicasRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[56]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *HostReplicasRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*HostReplicasRequest) ProtoMessage() {}

func (x *HostReplicasRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[56]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use HostReplicasRequest.ProtoReflect.Descriptor instead.
func (*HostReplicasRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{56}
}

func (x *HostReplicasRequest) GetSession() *SessionKey {
	if x != nil {
		return x.Session
	}
	return nil
}

func (x *HostReplicasRequest) GetSet() string {
	if x != nil {
		return x.Set
	}
	return ""
}

func (x *HostReplicasRequest) GetStored() []*ShardKey {
	if x != nil {
		return x.Stored
	}
	return nil
}

type ReportReplicasRequest struct {
	state   protoimpl.MessageState `protogen:"open.v1"`
	Session *SessionKey            `protobuf:"bytes,1,opt,name=session,proto3" json:"session,omitempty"`
	// At most 10,000, and 4 MiB in all.
	Reports       []*ReplicaReport `protobuf:"bytes,2,rep,name=reports,proto3" json:"reports,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ReportReplicasRequest) Reset() {
	*x = ReportReplicasRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[57]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ReportReplicasRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ReportReplicasRequest) ProtoMessage() {}

func (x *ReportReplicasRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[57]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ReportReplicasRequest.ProtoReflect.Descriptor instead.
func (*ReportReplicasRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{57}
}

func (x *ReportReplicasRequest) GetSession() *SessionKey {
	if x != nil {
		return x.Session
	}
	return nil
}

func (x *ReportReplicasRequest) GetReports() []*ReplicaReport {
	if x != nil {
		return x.Reports
	}
	return nil
}

type ReportReplicasReply struct {
	state    protoimpl.MessageState `protogen:"open.v1"`
	Revision uint64                 `protobuf:"varint,1,opt,name=revision,proto3" json:"revision,omitempty"`
	// A malformed report is refused as `invalid`, and `stand` for the reasons of `Contend`. The
	// others in the request are applied.
	Refused       []*ItemRefusal `protobuf:"bytes,2,rep,name=refused,proto3" json:"refused,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ReportReplicasReply) Reset() {
	*x = ReportReplicasReply{}
	mi := &file_quorate_v1_service_proto_msgTypes[58]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ReportReplicasReply) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ReportReplicasReply) ProtoMessage() {}

func (x *ReportReplicasReply) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[58]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ReportReplicasReply.ProtoReflect.Descriptor instead.
func (*ReportReplicasReply) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{58}
}

func (x *ReportReplicasReply) GetRevision() uint64 {
	if x != nil {
		return x.Revision
	}
	return 0
}

func (x *ReportReplicasReply) GetRefused() []*ItemRefusal {
	if x != nil {
		return x.Refused
	}
	return nil
}

type WatchRoutesRequest struct {
	state protoimpl.MessageState `protogen:"open.v1"`
	Set   string                 `protobuf:"bytes,1,opt,name=set,proto3" json:"set,omitempty"`
	// After a broken stream, give the last revision that you saw.
	MinRevision   uint64 `protobuf:"varint,2,opt,name=min_revision,json=minRevision,proto3" json:"min_revision,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *WatchRoutesRequest) Reset() {
	*x = WatchRoutesRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[59]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *WatchRoutesRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*WatchRoutesRequest) ProtoMessage() {}

func (x *WatchRoutesRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[59]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use WatchRoutesRequest.ProtoReflect.Descriptor instead.
func (*WatchRoutesRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{59}
}

func (x *WatchRoutesRequest) GetSet() string {
	if x != nil {
		return x.Set
	}
	return ""
}

func (x *WatchRoutesRequest) GetMinRevision() uint64 {
	if x != nil {
		return x.MinRevision
	}
	return 0
}

type PageShardsRequest struct {
	state     protoimpl.MessageState `protogen:"open.v1"`
	Freshness *Freshness             `protobuf:"bytes,1,opt,name=freshness,proto3" json:"freshness,omitempty"`
	// Empty: only the health of all sets.
	Set string `protobuf:"bytes,2,opt,name=set,proto3" json:"set,omitempty"`
	// Only shards that begin at this slot or later.
	FromSlot      uint32 `protobuf:"varint,3,opt,name=from_slot,json=fromSlot,proto3" json:"from_slot,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *PageShardsRequest) Reset() {
	*x = PageShardsRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[60]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *PageShardsRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*PageShardsRequest) ProtoMessage() {}

func (x *PageShardsRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[60]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use PageShardsRequest.ProtoReflect.Descriptor instead.
func (*PageShardsRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{60}
}

func (x *PageShardsRequest) GetFreshness() *Freshness {
	if x != nil {
		return x.Freshness
	}
	return nil
}

func (x *PageShardsRequest) GetSet() string {
	if x != nil {
		return x.Set
	}
	return ""
}

func (x *PageShardsRequest) GetFromSlot() uint32 {
	if x != nil {
		return x.FromSlot
	}
	return 0
}

type PageShardsReply struct {
	state    protoimpl.MessageState `protogen:"open.v1"`
	Revision uint64                 `protobuf:"varint,1,opt,name=revision,proto3" json:"revision,omitempty"`
	// By their slots.
	Shards []*ShardView `protobuf:"bytes,2,rep,name=shards,proto3" json:"shards,omitempty"`
	// `from_slot` for the next page, if there is one.
	NextSlot      *uint32      `protobuf:"varint,3,opt,name=next_slot,json=nextSlot,proto3,oneof" json:"next_slot,omitempty"`
	Health        []*SetHealth `protobuf:"bytes,4,rep,name=health,proto3" json:"health,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *PageShardsReply) Reset() {
	*x = PageShardsReply{}
	mi := &file_quorate_v1_service_proto_msgTypes[61]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *PageShardsReply) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*PageShardsReply) ProtoMessage() {}

func (x *PageShardsReply) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[61]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use PageShardsReply.ProtoReflect.Descriptor instead.
func (*PageShardsReply) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{61}
}

func (x *PageShardsReply) GetRevision() uint64 {
	if x != nil {
		return x.Revision
	}
	return 0
}

func (x *PageShardsReply) GetShards() []*ShardView {
	if x != nil {
		return x.Shards
	}
	return nil
}

func (x *PageShardsReply) GetNextSlot() uint32 {
	if x != nil && x.NextSlot != nil {
		return *x.NextSlot
	}
	return 0
}

func (x *PageShardsReply) GetHealth() []*SetHealth {
	if x != nil {
		return x.Health
	}
	return nil
}

type ListBlockedRequest struct {
	state     protoimpl.MessageState `protogen:"open.v1"`
	Freshness *Freshness             `protobuf:"bytes,1,opt,name=freshness,proto3" json:"freshness,omitempty"`
	// A group, or a set of shards.
	Name          string `protobuf:"bytes,2,opt,name=name,proto3" json:"name,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ListBlockedRequest) Reset() {
	*x = ListBlockedRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[62]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ListBlockedRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ListBlockedRequest) ProtoMessage() {}

func (x *ListBlockedRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[62]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ListBlockedRequest.ProtoReflect.Descriptor instead.
func (*ListBlockedRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{62}
}

func (x *ListBlockedRequest) GetFreshness() *Freshness {
	if x != nil {
		return x.Freshness
	}
	return nil
}

func (x *ListBlockedRequest) GetName() string {
	if x != nil {
		return x.Name
	}
	return ""
}

type ListBlockedReply struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	Revision      uint64                 `protobuf:"varint,1,opt,name=revision,proto3" json:"revision,omitempty"`
	Groups        []*BlockedGroup        `protobuf:"bytes,2,rep,name=groups,proto3" json:"groups,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ListBlockedReply) Reset() {
	*x = ListBlockedReply{}
	mi := &file_quorate_v1_service_proto_msgTypes[63]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ListBlockedReply) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ListBlockedReply) ProtoMessage() {}

func (x *ListBlockedReply) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[63]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ListBlockedReply.ProtoReflect.Descriptor instead.
func (*ListBlockedReply) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{63}
}

func (x *ListBlockedReply) GetRevision() uint64 {
	if x != nil {
		return x.Revision
	}
	return 0
}

func (x *ListBlockedReply) GetGroups() []*BlockedGroup {
	if x != nil {
		return x.Groups
	}
	return nil
}

type AcceptLossRequest struct {
	state    protoimpl.MessageState `protogen:"open.v1"`
	Mutation *Mutation              `protobuf:"bytes,1,opt,name=mutation,proto3" json:"mutation,omitempty"`
	// A group, or a set of shards.
	Name string `protobuf:"bytes,2,opt,name=name,proto3" json:"name,omitempty"`
	// The revision of `ListBlockedReply`. Groups that had a leader since are left alone.
	Seen          uint64 `protobuf:"varint,3,opt,name=seen,proto3" json:"seen,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *AcceptLossRequest) Reset() {
	*x = AcceptLossRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[64]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *AcceptLossRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*AcceptLossRequest) ProtoMessage() {}

func (x *AcceptLossRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[64]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use AcceptLossRequest.ProtoReflect.Descriptor instead.
func (*AcceptLossRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{64}
}

func (x *AcceptLossRequest) GetMutation() *Mutation {
	if x != nil {
		return x.Mutation
	}
	return nil
}

func (x *AcceptLossRequest) GetName() string {
	if x != nil {
		return x.Name
	}
	return ""
}

func (x *AcceptLossRequest) GetSeen() uint64 {
	if x != nil {
		return x.Seen
	}
	return 0
}

type ResizeSetRequest struct {
	state    protoimpl.MessageState `protogen:"open.v1"`
	Mutation *Mutation              `protobuf:"bytes,1,opt,name=mutation,proto3" json:"mutation,omitempty"`
	Set      string                 `protobuf:"bytes,2,opt,name=set,proto3" json:"set,omitempty"`
	// It must host no other set.
	Node    string `protobuf:"bytes,3,opt,name=node,proto3" json:"node,omitempty"`
	IsAdded bool   `protobuf:"varint,4,opt,name=is_added,json=isAdded,proto3" json:"is_added,omitempty"`
	// How many replicas the set has afterwards.
	Replicas      uint32 `protobuf:"varint,5,opt,name=replicas,proto3" json:"replicas,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ResizeSetRequest) Reset() {
	*x = ResizeSetRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[65]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ResizeSetRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ResizeSetRequest) ProtoMessage() {}

func (x *ResizeSetRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[65]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ResizeSetRequest.ProtoReflect.Descriptor instead.
func (*ResizeSetRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{65}
}

func (x *ResizeSetRequest) GetMutation() *Mutation {
	if x != nil {
		return x.Mutation
	}
	return nil
}

func (x *ResizeSetRequest) GetSet() string {
	if x != nil {
		return x.Set
	}
	return ""
}

func (x *ResizeSetRequest) GetNode() string {
	if x != nil {
		return x.Node
	}
	return ""
}

func (x *ResizeSetRequest) GetIsAdded() bool {
	if x != nil {
		return x.IsAdded
	}
	return false
}

func (x *ResizeSetRequest) GetReplicas() uint32 {
	if x != nil {
		return x.Replicas
	}
	return 0
}

type UpdateSetOptionsRequest struct {
	state    protoimpl.MessageState `protogen:"open.v1"`
	Mutation *Mutation              `protobuf:"bytes,1,opt,name=mutation,proto3" json:"mutation,omitempty"`
	Set      string                 `protobuf:"bytes,2,opt,name=set,proto3" json:"set,omitempty"`
	Options  *SetOptions            `protobuf:"bytes,3,opt,name=options,proto3" json:"options,omitempty"`
	// The `spec_revision` of the shard `SET/0000`, which also rises with each change of the options.
	Expected      *uint64 `protobuf:"varint,4,opt,name=expected,proto3,oneof" json:"expected,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *UpdateSetOptionsRequest) Reset() {
	*x = UpdateSetOptionsRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[66]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *UpdateSetOptionsRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*UpdateSetOptionsRequest) ProtoMessage() {}

func (x *UpdateSetOptionsRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[66]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use UpdateSetOptionsRequest.ProtoReflect.Descriptor instead.
func (*UpdateSetOptionsRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{66}
}

func (x *UpdateSetOptionsRequest) GetMutation() *Mutation {
	if x != nil {
		return x.Mutation
	}
	return nil
}

func (x *UpdateSetOptionsRequest) GetSet() string {
	if x != nil {
		return x.Set
	}
	return ""
}

func (x *UpdateSetOptionsRequest) GetOptions() *SetOptions {
	if x != nil {
		return x.Options
	}
	return nil
}

func (x *UpdateSetOptionsRequest) GetExpected() uint64 {
	if x != nil && x.Expected != nil {
		return *x.Expected
	}
	return 0
}

type ReleaseNameRequest struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	Mutation      *Mutation              `protobuf:"bytes,1,opt,name=mutation,proto3" json:"mutation,omitempty"`
	Node          string                 `protobuf:"bytes,2,opt,name=node,proto3" json:"node,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ReleaseNameRequest) Reset() {
	*x = ReleaseNameRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[67]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ReleaseNameRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ReleaseNameRequest) ProtoMessage() {}

func (x *ReleaseNameRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[67]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ReleaseNameRequest.ProtoReflect.Descriptor instead.
func (*ReleaseNameRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{67}
}

func (x *ReleaseNameRequest) GetMutation() *Mutation {
	if x != nil {
		return x.Mutation
	}
	return nil
}

func (x *ReleaseNameRequest) GetNode() string {
	if x != nil {
		return x.Node
	}
	return ""
}

type GetOverloadRequest struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	Freshness     *Freshness             `protobuf:"bytes,1,opt,name=freshness,proto3" json:"freshness,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *GetOverloadRequest) Reset() {
	*x = GetOverloadRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[68]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *GetOverloadRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*GetOverloadRequest) ProtoMessage() {}

func (x *GetOverloadRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[68]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use GetOverloadRequest.ProtoReflect.Descriptor instead.
func (*GetOverloadRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{68}
}

func (x *GetOverloadRequest) GetFreshness() *Freshness {
	if x != nil {
		return x.Freshness
	}
	return nil
}

type GetOverloadReply struct {
	state    protoimpl.MessageState `protogen:"open.v1"`
	Mode     ClusterMode            `protobuf:"varint,1,opt,name=mode,proto3,enum=quorate.v1.ClusterMode" json:"mode,omitempty"`
	IsPinned bool                   `protobuf:"varint,2,opt,name=is_pinned,json=isPinned,proto3" json:"is_pinned,omitempty"`
	// Who pinned the mode, and which servers are overloaded by whom, for people.
	Reasons []string `protobuf:"bytes,3,rep,name=reasons,proto3" json:"reasons,omitempty"`
	// Requests a second that each server accepts, by user.
	RateLimits    map[string]uint32 `protobuf:"bytes,4,rep,name=rate_limits,json=rateLimits,proto3" json:"rate_limits,omitempty" protobuf_key:"bytes,1,opt,name=key" protobuf_val:"varint,2,opt,name=value"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *GetOverloadReply) Reset() {
	*x = GetOverloadReply{}
	mi := &file_quorate_v1_service_proto_msgTypes[69]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *GetOverloadReply) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*GetOverloadReply) ProtoMessage() {}

func (x *GetOverloadReply) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[69]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use GetOverloadReply.ProtoReflect.Descriptor instead.
func (*GetOverloadReply) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{69}
}

func (x *GetOverloadReply) GetMode() ClusterMode {
	if x != nil {
		return x.Mode
	}
	return ClusterMode_CLUSTER_MODE_UNSPECIFIED
}

func (x *GetOverloadReply) GetIsPinned() bool {
	if x != nil {
		return x.IsPinned
	}
	return false
}

func (x *GetOverloadReply) GetReasons() []string {
	if x != nil {
		return x.Reasons
	}
	return nil
}

func (x *GetOverloadReply) GetRateLimits() map[string]uint32 {
	if x != nil {
		return x.RateLimits
	}
	return nil
}

type PinModeRequest struct {
	state    protoimpl.MessageState `protogen:"open.v1"`
	Mutation *Mutation              `protobuf:"bytes,1,opt,name=mutation,proto3" json:"mutation,omitempty"`
	// Unspecified: the mode follows the load.
	Mode          ClusterMode `protobuf:"varint,2,opt,name=mode,proto3,enum=quorate.v1.ClusterMode" json:"mode,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *PinModeRequest) Reset() {
	*x = PinModeRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[70]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *PinModeRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*PinModeRequest) ProtoMessage() {}

func (x *PinModeRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[70]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use PinModeRequest.ProtoReflect.Descriptor instead.
func (*PinModeRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{70}
}

func (x *PinModeRequest) GetMutation() *Mutation {
	if x != nil {
		return x.Mutation
	}
	return nil
}

func (x *PinModeRequest) GetMode() ClusterMode {
	if x != nil {
		return x.Mode
	}
	return ClusterMode_CLUSTER_MODE_UNSPECIFIED
}

type LimitRateRequest struct {
	state    protoimpl.MessageState `protogen:"open.v1"`
	Mutation *Mutation              `protobuf:"bytes,1,opt,name=mutation,proto3" json:"mutation,omitempty"`
	User     string                 `protobuf:"bytes,2,opt,name=user,proto3" json:"user,omitempty"`
	// At each server; 0 removes the limit.
	PerSecond     uint32 `protobuf:"varint,3,opt,name=per_second,json=perSecond,proto3" json:"per_second,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *LimitRateRequest) Reset() {
	*x = LimitRateRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[71]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *LimitRateRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*LimitRateRequest) ProtoMessage() {}

func (x *LimitRateRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[71]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use LimitRateRequest.ProtoReflect.Descriptor instead.
func (*LimitRateRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{71}
}

func (x *LimitRateRequest) GetMutation() *Mutation {
	if x != nil {
		return x.Mutation
	}
	return nil
}

func (x *LimitRateRequest) GetUser() string {
	if x != nil {
		return x.User
	}
	return ""
}

func (x *LimitRateRequest) GetPerSecond() uint32 {
	if x != nil {
		return x.PerSecond
	}
	return 0
}

type ListDivergencesRequest struct {
	state     protoimpl.MessageState `protogen:"open.v1"`
	Freshness *Freshness             `protobuf:"bytes,1,opt,name=freshness,proto3" json:"freshness,omitempty"`
	// Empty: all nodes.
	Node          string `protobuf:"bytes,2,opt,name=node,proto3" json:"node,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ListDivergencesRequest) Reset() {
	*x = ListDivergencesRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[72]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ListDivergencesRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ListDivergencesRequest) ProtoMessage() {}

func (x *ListDivergencesRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[72]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ListDivergencesRequest.ProtoReflect.Descriptor instead.
func (*ListDivergencesRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{72}
}

func (x *ListDivergencesRequest) GetFreshness() *Freshness {
	if x != nil {
		return x.Freshness
	}
	return nil
}

func (x *ListDivergencesRequest) GetNode() string {
	if x != nil {
		return x.Node
	}
	return ""
}

type ListDivergencesReply struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	Divergences   []*Divergence          `protobuf:"bytes,1,rep,name=divergences,proto3" json:"divergences,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ListDivergencesReply) Reset() {
	*x = ListDivergencesReply{}
	mi := &file_quorate_v1_service_proto_msgTypes[73]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ListDivergencesReply) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ListDivergencesReply) ProtoMessage() {}

func (x *ListDivergencesReply) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[73]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ListDivergencesReply.ProtoReflect.Descriptor instead.
func (*ListDivergencesReply) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{73}
}

func (x *ListDivergencesReply) GetDivergences() []*Divergence {
	if x != nil {
		return x.Divergences
	}
	return nil
}

type ReportTailRequest struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	Mutation      *Mutation              `protobuf:"bytes,1,opt,name=mutation,proto3" json:"mutation,omitempty"`
	Tail          *TailReport            `protobuf:"bytes,2,opt,name=tail,proto3" json:"tail,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ReportTailRequest) Reset() {
	*x = ReportTailRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[74]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ReportTailRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ReportTailRequest) ProtoMessage() {}

func (x *ReportTailRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[74]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ReportTailRequest.ProtoReflect.Descriptor instead.
func (*ReportTailRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{74}
}

func (x *ReportTailRequest) GetMutation() *Mutation {
	if x != nil {
		return x.Mutation
	}
	return nil
}

func (x *ReportTailRequest) GetTail() *TailReport {
	if x != nil {
		return x.Tail
	}
	return nil
}

type SteerDivergenceRequest struct {
	state    protoimpl.MessageState `protogen:"open.v1"`
	Mutation *Mutation              `protobuf:"bytes,1,opt,name=mutation,proto3" json:"mutation,omitempty"`
	Id       uint64                 `protobuf:"varint,2,opt,name=id,proto3" json:"id,omitempty"`
	// The divergence's shard, by which the caller's rights are checked.
	Shard         string          `protobuf:"bytes,3,opt,name=shard,proto3" json:"shard,omitempty"`
	Order         DivergenceOrder `protobuf:"varint,4,opt,name=order,proto3,enum=quorate.v1.DivergenceOrder" json:"order,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *SteerDivergenceRequest) Reset() {
	*x = SteerDivergenceRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[75]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *SteerDivergenceRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*SteerDivergenceRequest) ProtoMessage() {}

func (x *SteerDivergenceRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[75]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use SteerDivergenceRequest.ProtoReflect.Descriptor instead.
func (*SteerDivergenceRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{75}
}

func (x *SteerDivergenceRequest) GetMutation() *Mutation {
	if x != nil {
		return x.Mutation
	}
	return nil
}

func (x *SteerDivergenceRequest) GetId() uint64 {
	if x != nil {
		return x.Id
	}
	return 0
}

func (x *SteerDivergenceRequest) GetShard() string {
	if x != nil {
		return x.Shard
	}
	return ""
}

func (x *SteerDivergenceRequest) GetOrder() DivergenceOrder {
	if x != nil {
		return x.Order
	}
	return DivergenceOrder_DIVERGENCE_ORDER_UNSPECIFIED
}

type StartPacedOperationRequest struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	Mutation      *Mutation              `protobuf:"bytes,1,opt,name=mutation,proto3" json:"mutation,omitempty"`
	Plan          *OperationPlan         `protobuf:"bytes,2,opt,name=plan,proto3" json:"plan,omitempty"`
	Pacing        *OperationPacing       `protobuf:"bytes,3,opt,name=pacing,proto3" json:"pacing,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *StartPacedOperationRequest) Reset() {
	*x = StartPacedOperationRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[76]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *StartPacedOperationRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*StartPacedOperationRequest) ProtoMessage() {}

func (x *StartPacedOperationRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[76]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use StartPacedOperationRequest.ProtoReflect.Descriptor instead.
func (*StartPacedOperationRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{76}
}

func (x *StartPacedOperationRequest) GetMutation() *Mutation {
	if x != nil {
		return x.Mutation
	}
	return nil
}

func (x *StartPacedOperationRequest) GetPlan() *OperationPlan {
	if x != nil {
		return x.Plan
	}
	return nil
}

func (x *StartPacedOperationRequest) GetPacing() *OperationPacing {
	if x != nil {
		return x.Pacing
	}
	return nil
}

type DescribeOperationsReply struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	Revision      uint64                 `protobuf:"varint,1,opt,name=revision,proto3" json:"revision,omitempty"`
	Operations    []*OperationDetail     `protobuf:"bytes,2,rep,name=operations,proto3" json:"operations,omitempty"`
	Agents        []*AgentDetail         `protobuf:"bytes,3,rep,name=agents,proto3" json:"agents,omitempty"`
	FeatureLevel  uint32                 `protobuf:"varint,4,opt,name=feature_level,json=featureLevel,proto3" json:"feature_level,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *DescribeOperationsReply) Reset() {
	*x = DescribeOperationsReply{}
	mi := &file_quorate_v1_service_proto_msgTypes[77]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *DescribeOperationsReply) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*DescribeOperationsReply) ProtoMessage() {}

func (x *DescribeOperationsReply) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[77]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use DescribeOperationsReply.ProtoReflect.Descriptor instead.
func (*DescribeOperationsReply) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{77}
}

func (x *DescribeOperationsReply) GetRevision() uint64 {
	if x != nil {
		return x.Revision
	}
	return 0
}

func (x *DescribeOperationsReply) GetOperations() []*OperationDetail {
	if x != nil {
		return x.Operations
	}
	return nil
}

func (x *DescribeOperationsReply) GetAgents() []*AgentDetail {
	if x != nil {
		return x.Agents
	}
	return nil
}

func (x *DescribeOperationsReply) GetFeatureLevel() uint32 {
	if x != nil {
		return x.FeatureLevel
	}
	return 0
}

type CancelOperationRequest struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	Mutation      *Mutation              `protobuf:"bytes,1,opt,name=mutation,proto3" json:"mutation,omitempty"`
	Number        uint64                 `protobuf:"varint,2,opt,name=number,proto3" json:"number,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *CancelOperationRequest) Reset() {
	*x = CancelOperationRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[78]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *CancelOperationRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*CancelOperationRequest) ProtoMessage() {}

func (x *CancelOperationRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[78]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use CancelOperationRequest.ProtoReflect.Descriptor instead.
func (*CancelOperationRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{78}
}

func (x *CancelOperationRequest) GetMutation() *Mutation {
	if x != nil {
		return x.Mutation
	}
	return nil
}

func (x *CancelOperationRequest) GetNumber() uint64 {
	if x != nil {
		return x.Number
	}
	return 0
}

type ExcludeNodeRequest struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	Mutation      *Mutation              `protobuf:"bytes,1,opt,name=mutation,proto3" json:"mutation,omitempty"`
	Number        uint64                 `protobuf:"varint,2,opt,name=number,proto3" json:"number,omitempty"`
	Node          string                 `protobuf:"bytes,3,opt,name=node,proto3" json:"node,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ExcludeNodeRequest) Reset() {
	*x = ExcludeNodeRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[79]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ExcludeNodeRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ExcludeNodeRequest) ProtoMessage() {}

func (x *ExcludeNodeRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[79]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ExcludeNodeRequest.ProtoReflect.Descriptor instead.
func (*ExcludeNodeRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{79}
}

func (x *ExcludeNodeRequest) GetMutation() *Mutation {
	if x != nil {
		return x.Mutation
	}
	return nil
}

func (x *ExcludeNodeRequest) GetNumber() uint64 {
	if x != nil {
		return x.Number
	}
	return 0
}

func (x *ExcludeNodeRequest) GetNode() string {
	if x != nil {
		return x.Node
	}
	return ""
}

type ForgetAgentRequest struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	Mutation      *Mutation              `protobuf:"bytes,1,opt,name=mutation,proto3" json:"mutation,omitempty"`
	Node          string                 `protobuf:"bytes,2,opt,name=node,proto3" json:"node,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ForgetAgentRequest) Reset() {
	*x = ForgetAgentRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[80]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ForgetAgentRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ForgetAgentRequest) ProtoMessage() {}

func (x *ForgetAgentRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[80]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ForgetAgentRequest.ProtoReflect.Descriptor instead.
func (*ForgetAgentRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{80}
}

func (x *ForgetAgentRequest) GetMutation() *Mutation {
	if x != nil {
		return x.Mutation
	}
	return nil
}

func (x *ForgetAgentRequest) GetNode() string {
	if x != nil {
		return x.Node
	}
	return ""
}

type ListNodePrefixesRequest struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	Node          string                 `protobuf:"bytes,1,opt,name=node,proto3" json:"node,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ListNodePrefixesRequest) Reset() {
	*x = ListNodePrefixesRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[81]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ListNodePrefixesRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ListNodePrefixesRequest) ProtoMessage() {}

func (x *ListNodePrefixesRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[81]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ListNodePrefixesRequest.ProtoReflect.Descriptor instead.
func (*ListNodePrefixesRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{81}
}

func (x *ListNodePrefixesRequest) GetNode() string {
	if x != nil {
		return x.Node
	}
	return ""
}

type ListNodePrefixesReply struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	Prefixes      []string               `protobuf:"bytes,1,rep,name=prefixes,proto3" json:"prefixes,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ListNodePrefixesReply) Reset() {
	*x = ListNodePrefixesReply{}
	mi := &file_quorate_v1_service_proto_msgTypes[82]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ListNodePrefixesReply) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ListNodePrefixesReply) ProtoMessage() {}

func (x *ListNodePrefixesReply) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[82]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ListNodePrefixesReply.ProtoReflect.Descriptor instead.
func (*ListNodePrefixesReply) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{82}
}

func (x *ListNodePrefixesReply) GetPrefixes() []string {
	if x != nil {
		return x.Prefixes
	}
	return nil
}

type ListSetAgentsRequest struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	Set           string                 `protobuf:"bytes,1,opt,name=set,proto3" json:"set,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ListSetAgentsRequest) Reset() {
	*x = ListSetAgentsRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[83]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ListSetAgentsRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ListSetAgentsRequest) ProtoMessage() {}

func (x *ListSetAgentsRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[83]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ListSetAgentsRequest.ProtoReflect.Descriptor instead.
func (*ListSetAgentsRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{83}
}

func (x *ListSetAgentsRequest) GetSet() string {
	if x != nil {
		return x.Set
	}
	return ""
}

type ListSetAgentsReply struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	Agents        []*AgentDetail         `protobuf:"bytes,1,rep,name=agents,proto3" json:"agents,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ListSetAgentsReply) Reset() {
	*x = ListSetAgentsReply{}
	mi := &file_quorate_v1_service_proto_msgTypes[84]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ListSetAgentsReply) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ListSetAgentsReply) ProtoMessage() {}

func (x *ListSetAgentsReply) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[84]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ListSetAgentsReply.ProtoReflect.Descriptor instead.
func (*ListSetAgentsReply) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{84}
}

func (x *ListSetAgentsReply) GetAgents() []*AgentDetail {
	if x != nil {
		return x.Agents
	}
	return nil
}

type OfferAgentRequest struct {
	state    protoimpl.MessageState `protogen:"open.v1"`
	Mutation *Mutation              `protobuf:"bytes,1,opt,name=mutation,proto3" json:"mutation,omitempty"`
	Session  *SessionKey            `protobuf:"bytes,2,opt,name=session,proto3" json:"session,omitempty"`
	Agent    *AgentView             `protobuf:"bytes,3,opt,name=agent,proto3" json:"agent,omitempty"`
	Health   *NodeHealth            `protobuf:"bytes,4,opt,name=health,proto3" json:"health,omitempty"`
	// Rises with each offer of the session. One that arrives after a higher one does nothing.
	Seq uint64 `protobuf:"varint,5,opt,name=seq,proto3" json:"seq,omitempty"`
	// The `service_start` of the last orders that the agent got before it checked the health. A pass
	// counts only until the service opens another session.
	ServiceStart  uint64 `protobuf:"varint,6,opt,name=service_start,json=serviceStart,proto3" json:"service_start,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *OfferAgentRequest) Reset() {
	*x = OfferAgentRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[85]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *OfferAgentRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*OfferAgentRequest) ProtoMessage() {}

func (x *OfferAgentRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[85]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use OfferAgentRequest.ProtoReflect.Descriptor instead.
func (*OfferAgentRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{85}
}

func (x *OfferAgentRequest) GetMutation() *Mutation {
	if x != nil {
		return x.Mutation
	}
	return nil
}

func (x *OfferAgentRequest) GetSession() *SessionKey {
	if x != nil {
		return x.Session
	}
	return nil
}

func (x *OfferAgentRequest) GetAgent() *AgentView {
	if x != nil {
		return x.Agent
	}
	return nil
}

func (x *OfferAgentRequest) GetHealth() *NodeHealth {
	if x != nil {
		return x.Health
	}
	return nil
}

func (x *OfferAgentRequest) GetSeq() uint64 {
	if x != nil {
		return x.Seq
	}
	return 0
}

func (x *OfferAgentRequest) GetServiceStart() uint64 {
	if x != nil {
		return x.ServiceStart
	}
	return 0
}

type TakeOrdersReply struct {
	state protoimpl.MessageState `protogen:"open.v1"`
	// All that the agent is to do. It stops what is no longer among them, and never runs an attempt
	// again that it has reported: a server may lag.
	Orders []*AgentOrder `protobuf:"bytes,1,rep,name=orders,proto3" json:"orders,omitempty"`
	// When any agent's orders changed last.
	Revision uint64 `protobuf:"varint,2,opt,name=revision,proto3" json:"revision,omitempty"`
	// Rises when the node's service opens a session, and at a roll call. The agent then checks the
	// node's health and makes its offer again: until then, steps on other nodes wait. An agent that
	// always offers 0 answers roll calls by its keep-alives, which takes longer.
	ServiceStart  uint64 `protobuf:"varint,3,opt,name=service_start,json=serviceStart,proto3" json:"service_start,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *TakeOrdersReply) Reset() {
	*x = TakeOrdersReply{}
	mi := &file_quorate_v1_service_proto_msgTypes[86]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *TakeOrdersReply) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*TakeOrdersReply) ProtoMessage() {}

func (x *TakeOrdersReply) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[86]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use TakeOrdersReply.ProtoReflect.Descriptor instead.
func (*TakeOrdersReply) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{86}
}

func (x *TakeOrdersReply) GetOrders() []*AgentOrder {
	if x != nil {
		return x.Orders
	}
	return nil
}

func (x *TakeOrdersReply) GetRevision() uint64 {
	if x != nil {
		return x.Revision
	}
	return 0
}

func (x *TakeOrdersReply) GetServiceStart() uint64 {
	if x != nil {
		return x.ServiceStart
	}
	return 0
}

type EndStepRequest struct {
	state     protoimpl.MessageState `protogen:"open.v1"`
	Mutation  *Mutation              `protobuf:"bytes,1,opt,name=mutation,proto3" json:"mutation,omitempty"`
	Session   *SessionKey            `protobuf:"bytes,2,opt,name=session,proto3" json:"session,omitempty"`
	Operation uint64                 `protobuf:"varint,3,opt,name=operation,proto3" json:"operation,omitempty"`
	Step      uint32                 `protobuf:"varint,4,opt,name=step,proto3" json:"step,omitempty"`
	Attempt   uint32                 `protobuf:"varint,5,opt,name=attempt,proto3" json:"attempt,omitempty"`
	// Types that are valid to be assigned to Outcome:
	//
	//	*EndStepRequest_Done
	//	*EndStepRequest_Failed
	//	*EndStepRequest_NeedsOperator
	Outcome isEndStepRequest_Outcome `protobuf_oneof:"outcome"`
	// The servers keep the last 512 bytes of each.
	Stdout        string `protobuf:"bytes,9,opt,name=stdout,proto3" json:"stdout,omitempty"`
	Stderr        string `protobuf:"bytes,10,opt,name=stderr,proto3" json:"stderr,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *EndStepRequest) Reset() {
	*x = EndStepRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[87]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *EndStepRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*EndStepRequest) ProtoMessage() {}

func (x *EndStepRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[87]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use EndStepRequest.ProtoReflect.Descriptor instead.
func (*EndStepRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{87}
}

func (x *EndStepRequest) GetMutation() *Mutation {
	if x != nil {
		return x.Mutation
	}
	return nil
}

func (x *EndStepRequest) GetSession() *SessionKey {
	if x != nil {
		return x.Session
	}
	return nil
}

func (x *EndStepRequest) GetOperation() uint64 {
	if x != nil {
		return x.Operation
	}
	return 0
}

func (x *EndStepRequest) GetStep() uint32 {
	if x != nil {
		return x.Step
	}
	return 0
}

func (x *EndStepRequest) GetAttempt() uint32 {
	if x != nil {
		return x.Attempt
	}
	return 0
}

func (x *EndStepRequest) GetOutcome() isEndStepRequest_Outcome {
	if x != nil {
		return x.Outcome
	}
	return nil
}

func (x *EndStepRequest) GetDone() bool {
	if x != nil {
		if x, ok := x.Outcome.(*EndStepRequest_Done); ok {
			return x.Done
		}
	}
	return false
}

func (x *EndStepRequest) GetFailed() string {
	if x != nil {
		if x, ok := x.Outcome.(*EndStepRequest_Failed); ok {
			return x.Failed
		}
	}
	return ""
}

func (x *EndStepRequest) GetNeedsOperator() string {
	if x != nil {
		if x, ok := x.Outcome.(*EndStepRequest_NeedsOperator); ok {
			return x.NeedsOperator
		}
	}
	return ""
}

func (x *EndStepRequest) GetStdout() string {
	if x != nil {
		return x.Stdout
	}
	return ""
}

func (x *EndStepRequest) GetStderr() string {
	if x != nil {
		return x.Stderr
	}
	return ""
}

type isEndStepRequest_Outcome interface {
	isEndStepRequest_Outcome()
}

type EndStepRequest_Done struct {
	Done bool `protobuf:"varint,6,opt,name=done,proto3,oneof"`
}

type EndStepRequest_Failed struct {
	// Why. The step may be tried again.
	Failed string `protobuf:"bytes,7,opt,name=failed,proto3,oneof"`
}

type EndStepRequest_NeedsOperator struct {
	// Why. Only an operator may have it tried again.
	NeedsOperator string `protobuf:"bytes,8,opt,name=needs_operator,json=needsOperator,proto3,oneof"`
}

func (*EndStepRequest_Done) isEndStepRequest_Outcome() {}

func (*EndStepRequest_Failed) isEndStepRequest_Outcome() {}

func (*EndStepRequest_NeedsOperator) isEndStepRequest_Outcome() {}

type ImportZnodesRequest struct {
	state    protoimpl.MessageState `protogen:"open.v1"`
	Mutation *Mutation              `protobuf:"bytes,1,opt,name=mutation,proto3" json:"mutation,omitempty"`
	// Whether to delete all znodes first.
	Clears bool `protobuf:"varint,2,opt,name=clears,proto3" json:"clears,omitempty"`
	// The tree's zxid rises to this one. No znode may have a higher one.
	Zxid int64 `protobuf:"varint,3,opt,name=zxid,proto3" json:"zxid,omitempty"`
	// Parents come before their children.
	Znodes []*Znode `protobuf:"bytes,4,rep,name=znodes,proto3" json:"znodes,omitempty"`
	// Until a request with this, ZooKeeper's clients get no session.
	Completes     bool `protobuf:"varint,5,opt,name=completes,proto3" json:"completes,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ImportZnodesRequest) Reset() {
	*x = ImportZnodesRequest{}
	mi := &file_quorate_v1_service_proto_msgTypes[88]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ImportZnodesRequest) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ImportZnodesRequest) ProtoMessage() {}

func (x *ImportZnodesRequest) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_service_proto_msgTypes[88]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ImportZnodesRequest.ProtoReflect.Descriptor instead.
func (*ImportZnodesRequest) Descriptor() ([]byte, []int) {
	return file_quorate_v1_service_proto_rawDescGZIP(), []int{88}
}

func (x *ImportZnodesRequest) GetMutation() *Mutation {
	if x != nil {
		return x.Mutation
	}
	return nil
}

func (x *ImportZnodesRequest) GetClears() bool {
	if x != nil {
		return x.Clears
	}
	return false
}

func (x *ImportZnodesRequest) GetZxid() int64 {
	if x != nil {
		return x.Zxid
	}
	return 0
}

func (x *ImportZnodesRequest) GetZnodes() []*Znode {
	if x != nil {
		return x.Znodes
	}
	return nil
}

func (x *ImportZnodesRequest) GetCompletes() bool {
	if x != nil {
		return x.Completes
	}
	return false
}

var File_quorate_v1_service_proto protoreflect.FileDescriptor

const file_quorate_v1_service_proto_rawDesc = "" +
	"\n" +
	"\x18quorate/v1/service.proto\x12\n" +
	"quorate.v1\x1a\x17quorate/v1/access.proto\x1a\x1bquorate/v1/divergence.proto\x1a\x16quorate/v1/group.proto\x1a\x15quorate/v1/node.proto\x1a\x1aquorate/v1/operation.proto\x1a\x18quorate/v1/replica.proto\x1a\x16quorate/v1/shard.proto\x1a\x17quorate/v1/status.proto\x1a\x17quorate/v1/tenure.proto\x1a\x15quorate/v1/tree.proto\x1a\x16quorate/v1/watch.proto\"E\n" +
	"\bMutation\x12\x1d\n" +
	"\n" +
	"request_id\x18\x01 \x01(\fR\trequestId\x12\x1a\n" +
	"\bcontract\x18\x02 \x01(\rR\bcontract\"I\n" +
	"\tFreshness\x12!\n" +
	"\fmin_revision\x18\x01 \x01(\x04R\vminRevision\x12\x19\n" +
	"\bstale_ok\x18\x02 \x01(\bR\astaleOk\"+\n" +
	"\rMutationReply\x12\x1a\n" +
	"\brevision\x18\x01 \x01(\x04R\brevision\"J\n" +
	"\tNamedSpec\x12\x12\n" +
	"\x04name\x18\x01 \x01(\tR\x04name\x12)\n" +
	"\x04spec\x18\x02 \x01(\v2\x15.quorate.v1.GroupSpecR\x04spec\"v\n" +
	"\x13CreateGroupsRequest\x120\n" +
	"\bmutation\x18\x01 \x01(\v2\x14.quorate.v1.MutationR\bmutation\x12-\n" +
	"\x06groups\x18\x02 \x03(\v2\x15.quorate.v1.NamedSpecR\x06groups\"\xcd\x01\n" +
	"\x12UpdateGroupRequest\x120\n" +
	"\bmutation\x18\x01 \x01(\v2\x14.quorate.v1.MutationR\bmutation\x12\x12\n" +
	"\x04name\x18\x02 \x01(\tR\x04name\x12)\n" +
	"\x04spec\x18\x03 \x01(\v2\x15.quorate.v1.GroupSpecR\x04spec\x120\n" +
	"\x11expected_revision\x18\x04 \x01(\x04H\x00R\x10expectedRevision\x88\x01\x01B\x14\n" +
	"\x12_expected_revision\"\xa2\x01\n" +
	"\x12DeleteGroupRequest\x120\n" +
	"\bmutation\x18\x01 \x01(\v2\x14.quorate.v1.MutationR\bmutation\x12\x12\n" +
	"\x04name\x18\x02 \x01(\tR\x04name\x120\n" +
	"\x11expected_revision\x18\x03 \x01(\x04H\x00R\x10expectedRevision\x88\x01\x01B\x14\n" +
	"\x12_expected_revision\"Z\n" +
	"\x0fGetGroupRequest\x123\n" +
	"\tfreshness\x18\x01 \x01(\v2\x15.quorate.v1.FreshnessR\tfreshness\x12\x12\n" +
	"\x04name\x18\x02 \x01(\tR\x04name\"\x93\x01\n" +
	"\rGetGroupReply\x12\x1a\n" +
	"\brevision\x18\x01 \x01(\x04R\brevision\x12+\n" +
	"\x05group\x18\x02 \x01(\v2\x15.quorate.v1.GroupViewR\x05group\x129\n" +
	"\n" +
	"contenders\x18\x03 \x03(\v2\x19.quorate.v1.ContenderViewR\n" +
	"contenders\"\x8c\x01\n" +
	"\x11ListGroupsRequest\x123\n" +
	"\tfreshness\x18\x01 \x01(\v2\x15.quorate.v1.FreshnessR\tfreshness\x12\x16\n" +
	"\x06prefix\x18\x02 \x01(\tR\x06prefix\x12\x14\n" +
	"\x05after\x18\x03 \x01(\tR\x05after\x12\x14\n" +
	"\x05limit\x18\x04 \x01(\rR\x05limit\"p\n" +
	"\x0fListGroupsReply\x12\x1a\n" +
	"\brevision\x18\x01 \x01(\x04R\brevision\x12-\n" +
	"\x06groups\x18\x02 \x03(\v2\x15.quorate.v1.GroupViewR\x06groups\x12\x12\n" +
	"\x04more\x18\x03 \x01(\bR\x04more\"^\n" +
	"\x13ExplainGroupRequest\x123\n" +
	"\tfreshness\x18\x01 \x01(\v2\x15.quorate.v1.FreshnessR\tfreshness\x12\x12\n" +
	"\x04name\x18\x02 \x01(\tR\x04name\"\xb5\x03\n" +
	"\x11ExplainGroupReply\x12\x1a\n" +
	"\brevision\x18\x01 \x01(\x04R\brevision\x12,\n" +
	"\x05state\x18\x02 \x01(\v2\x16.quorate.v1.GroupStateR\x05state\x12\x16\n" +
	"\x06reason\x18\x03 \x01(\tR\x06reason\x12<\n" +
	"\n" +
	"contenders\x18\x04 \x03(\v2\x1c.quorate.v1.ContenderVerdictR\n" +
	"contenders\x12\x18\n" +
	"\apending\x18\x05 \x03(\tR\apending\x120\n" +
	"\ahistory\x18\x06 \x03(\v2\x16.quorate.v1.PastTenureR\ahistory\x12&\n" +
	"\x0fcluster_time_ms\x18\a \x01(\x04R\rclusterTimeMs\x12<\n" +
	"\rfault_reports\x18\b \x03(\v2\x17.quorate.v1.FaultReportR\ffaultReports\x125\n" +
	"\x14fault_reports_needed\x18\t \x01(\rH\x00R\x12faultReportsNeeded\x88\x01\x01B\x17\n" +
	"\x15_fault_reports_needed\"\xd4\x01\n" +
	"\x10ContenderVerdict\x12\x18\n" +
	"\asession\x18\x01 \x01(\x04R\asession\x12\x12\n" +
	"\x04node\x18\x02 \x01(\tR\x04node\x12\x1a\n" +
	"\bpriority\x18\x03 \x01(\x11R\bpriority\x12\x16\n" +
	"\x06holder\x18\x04 \x01(\bR\x06holder\x12\x1a\n" +
	"\beligible\x18\x05 \x01(\bR\beligible\x12\x18\n" +
	"\averdict\x18\x06 \x01(\tR\averdict\x12(\n" +
	"\x10cooldown_left_ms\x18\a \x01(\x04R\x0ecooldownLeftMs\"\xc2\x02\n" +
	"\n" +
	"PastTenure\x12\x16\n" +
	"\x06number\x18\x01 \x01(\x04R\x06number\x12\x14\n" +
	"\x05token\x18\x02 \x01(\x04R\x05token\x12\x17\n" +
	"\x04node\x18\x03 \x01(\tH\x00R\x04node\x88\x01\x01\x12\x19\n" +
	"\bbegan_ms\x18\x04 \x01(\x04R\abeganMs\x12\x19\n" +
	"\bended_ms\x18\x05 \x01(\x04R\aendedMs\x12'\n" +
	"\x05cause\x18\x06 \x01(\x0e2\x11.quorate.v1.CauseR\x05cause\x127\n" +
	"\vrevoked_for\x18\a \x01(\x0e2\x11.quorate.v1.CauseH\x01R\n" +
	"revokedFor\x88\x01\x01\x12<\n" +
	"\rfault_reports\x18\b \x03(\v2\x17.quorate.v1.FaultReportR\ffaultReportsB\a\n" +
	"\x05_nodeB\x0e\n" +
	"\f_revoked_for\"\x8e\x01\n" +
	"\x14TransferGroupRequest\x120\n" +
	"\bmutation\x18\x01 \x01(\v2\x14.quorate.v1.MutationR\bmutation\x12\x12\n" +
	"\x04name\x18\x02 \x01(\tR\x04name\x12\x13\n" +
	"\x02to\x18\x03 \x01(\tH\x00R\x02to\x88\x01\x01\x12\x14\n" +
	"\x05force\x18\x04 \x01(\bR\x05forceB\x05\n" +
	"\x03_to\"\\\n" +
	"\x14AbortTransferRequest\x120\n" +
	"\bmutation\x18\x01 \x01(\v2\x14.quorate.v1.MutationR\bmutation\x12\x12\n" +
	"\x04name\x18\x02 \x01(\tR\x04name\"y\n" +
	"\x10RebalanceRequest\x120\n" +
	"\bmutation\x18\x01 \x01(\v2\x14.quorate.v1.MutationR\bmutation\x12\x16\n" +
	"\x06prefix\x18\x02 \x01(\tR\x06prefix\x12\x1b\n" +
	"\tmoves_max\x18\x03 \x01(\rR\bmovesMax\"B\n" +
	"\x0eRebalanceReply\x12\x1a\n" +
	"\brevision\x18\x01 \x01(\x04R\brevision\x12\x14\n" +
	"\x05moves\x18\x02 \x01(\rR\x05moves\"G\n" +
	"\x10ListNodesRequest\x123\n" +
	"\tfreshness\x18\x01 \x01(\v2\x15.quorate.v1.FreshnessR\tfreshness\"X\n" +
	"\x0eListNodesReply\x12\x1a\n" +
	"\brevision\x18\x01 \x01(\x04R\brevision\x12*\n" +
	"\x05nodes\x18\x02 \x03(\v2\x14.quorate.v1.NodeViewR\x05nodes\"\x91\x01\n" +
	"\x10AdmitNodeRequest\x120\n" +
	"\bmutation\x18\x01 \x01(\v2\x14.quorate.v1.MutationR\bmutation\x12\x12\n" +
	"\x04name\x18\x02 \x01(\tR\x04name\x127\n" +
	"\tadmission\x18\x03 \x01(\x0e2\x19.quorate.v1.NodeAdmissionR\tadmission\"b\n" +
	"\x14RevokeSessionRequest\x120\n" +
	"\bmutation\x18\x01 \x01(\v2\x14.quorate.v1.MutationR\bmutation\x12\x18\n" +
	"\asession\x18\x02 \x01(\x04R\asession\"\x88\x03\n" +
	"\x13ChangeAccessRequest\x120\n" +
	"\bmutation\x18\x01 \x01(\v2\x14.quorate.v1.MutationR\bmutation\x12,\n" +
	"\x05grant\x18\x02 \x01(\v2\x14.quorate.v1.UserRoleH\x00R\x05grant\x12.\n" +
	"\x06revoke\x18\x03 \x01(\v2\x14.quorate.v1.UserRoleH\x00R\x06revoke\x12\x1a\n" +
	"\aenabled\x18\x04 \x01(\bH\x00R\aenabled\x124\n" +
	"\arequire\x18\x05 \x01(\v2\x18.quorate.v1.ApprovalRuleH\x00R\arequire\x12\x1c\n" +
	"\brecorded\x18\x06 \x01(\bH\x00R\brecorded\x12?\n" +
	"\rrecorded_keys\x18\a \x01(\v2\x18.quorate.v1.RecordedKeysH\x00R\frecordedKeys\x12&\n" +
	"\x0erecord_kept_ms\x18\b \x01(\x04H\x00R\frecordKeptMsB\b\n" +
	"\x06change\"H\n" +
	"\x11ListAccessRequest\x123\n" +
	"\tfreshness\x18\x01 \x01(\v2\x15.quorate.v1.FreshnessR\tfreshness\"\xa3\x01\n" +
	"\x0fListAccessReply\x12\x1a\n" +
	"\brevision\x18\x01 \x01(\x04R\brevision\x12\x18\n" +
	"\aenabled\x18\x02 \x01(\bR\aenabled\x12*\n" +
	"\x05roles\x18\x03 \x03(\v2\x14.quorate.v1.UserRoleR\x05roles\x12.\n" +
	"\x05rules\x18\x04 \x03(\v2\x18.quorate.v1.ApprovalRuleR\x05rules\"I\n" +
	"\x12ListChangesRequest\x123\n" +
	"\tfreshness\x18\x01 \x01(\v2\x15.quorate.v1.FreshnessR\tfreshness\"\x97\x01\n" +
	"\x10ListChangesReply\x12\x1a\n" +
	"\brevision\x18\x01 \x01(\x04R\brevision\x123\n" +
	"\awaiting\x18\x02 \x03(\v2\x19.quorate.v1.WaitingChangeR\awaiting\x122\n" +
	"\toverrides\x18\x03 \x03(\v2\x14.quorate.v1.OverrideR\toverrides\"\xa5\x01\n" +
	"\x13DecideChangeRequest\x120\n" +
	"\bmutation\x18\x01 \x01(\v2\x14.quorate.v1.MutationR\bmutation\x12\x16\n" +
	"\x06number\x18\x02 \x01(\x04R\x06number\x12\x1a\n" +
	"\aapprove\x18\x03 \x01(\bH\x00R\aapprove\x12\x1c\n" +
	"\boverride\x18\x04 \x01(\tH\x00R\boverrideB\n" +
	"\n" +
	"\bdecision\"I\n" +
	"\x11DecideChangeReply\x12\x1a\n" +
	"\brevision\x18\x01 \x01(\x04R\brevision\x12\x18\n" +
	"\amissing\x18\x02 \x01(\rR\amissing\"@\n" +
	"\x12ProveTenureRequest\x12\x14\n" +
	"\x05group\x18\x01 \x01(\tR\x05group\x12\x14\n" +
	"\x05token\x18\x02 \x01(\x04R\x05token\"(\n" +
	"\x10ProveTenureReply\x12\x14\n" +
	"\x05proof\x18\x01 \x01(\tR\x05proof\"F\n" +
	"\x0fListKeysRequest\x123\n" +
	"\tfreshness\x18\x01 \x01(\v2\x15.quorate.v1.FreshnessR\tfreshness\"R\n" +
	"\rListKeysReply\x12\x16\n" +
	"\x06issuer\x18\x01 \x01(\tR\x06issuer\x12)\n" +
	"\x04keys\x18\x02 \x03(\v2\x15.quorate.v1.MemberKeyR\x04keys\"/\n" +
	"\x13ListKeyHistoryReply\x12\x18\n" +
	"\ahistory\x18\x01 \x01(\fR\ahistory\"5\n" +
	"\tMemberKey\x12\x16\n" +
	"\x06member\x18\x01 \x01(\x04R\x06member\x12\x10\n" +
	"\x03key\x18\x02 \x01(\fR\x03key\"\xaa\x01\n" +
	"\x11ReadRecordRequest\x123\n" +
	"\tfreshness\x18\x01 \x01(\v2\x15.quorate.v1.FreshnessR\tfreshness\x12\x12\n" +
	"\x04from\x18\x02 \x01(\x04R\x04from\x12\x1b\n" +
	"\titems_max\x18\x03 \x01(\rR\bitemsMax\x12/\n" +
	"\x05about\x18\x04 \x01(\v2\x19.quorate.v1.RecordSubjectR\x05about\"\x8e\x01\n" +
	"\rRecordSubject\x12\x16\n" +
	"\x05group\x18\x01 \x01(\tH\x00R\x05group\x12\x14\n" +
	"\x04node\x18\x02 \x01(\tH\x00R\x04node\x12\x14\n" +
	"\x04user\x18\x03 \x01(\tH\x00R\x04user\x12\x12\n" +
	"\x03key\x18\x04 \x01(\fH\x00R\x03key\x12\x1a\n" +
	"\aservers\x18\x05 \x01(\bH\x00R\aserversB\t\n" +
	"\asubject\"\xff\x01\n" +
	"\x0fReadRecordReply\x12\x18\n" +
	"\anumbers\x18\x01 \x03(\x04R\anumbers\x12\x14\n" +
	"\x05items\x18\x02 \x03(\fR\x05items\x12\x12\n" +
	"\x04next\x18\x03 \x01(\x04R\x04next\x12#\n" +
	"\rcomplete_from\x18\x04 \x01(\x04R\fcompleteFrom\x12\x12\n" +
	"\x04size\x18\x05 \x01(\x04R\x04size\x12\x13\n" +
	"\x05is_on\x18\x06 \x01(\bR\x04isOn\x12!\n" +
	"\fkey_prefixes\x18\a \x03(\tR\vkeyPrefixes\x12\x17\n" +
	"\akept_ms\x18\b \x01(\x04R\x06keptMs\x12\x1e\n" +
	"\n" +
	"checkpoint\x18\t \x01(\tR\n" +
	"checkpoint\"\x8a\x01\n" +
	"\x12ProveRecordRequest\x123\n" +
	"\tfreshness\x18\x01 \x01(\v2\x15.quorate.v1.FreshnessR\tfreshness\x12\x14\n" +
	"\x04item\x18\x02 \x01(\x04H\x00R\x04item\x12!\n" +
	"\vsize_before\x18\x03 \x01(\x04H\x00R\n" +
	"sizeBeforeB\x06\n" +
	"\x04what\"J\n" +
	"\x10ProveRecordReply\x12\x1e\n" +
	"\n" +
	"checkpoint\x18\x01 \x01(\tR\n" +
	"checkpoint\x12\x16\n" +
	"\x06hashes\x18\x02 \x03(\fR\x06hashes\"B\n" +
	"\fRecordedKeys\x12\x16\n" +
	"\x06prefix\x18\x01 \x01(\tR\x06prefix\x12\x1a\n" +
	"\brecorded\x18\x02 \x01(\bR\brecorded\"x\n" +
	"\x15StartOperationRequest\x120\n" +
	"\bmutation\x18\x01 \x01(\v2\x14.quorate.v1.MutationR\bmutation\x12-\n" +
	"\x04plan\x18\x02 \x01(\v2\x19.quorate.v1.OperationPlanR\x04plan\"I\n" +
	"\x13StartOperationReply\x12\x1a\n" +
	"\brevision\x18\x01 \x01(\x04R\brevision\x12\x16\n" +
	"\x06number\x18\x02 \x01(\x04R\x06number\"d\n" +
	"\x15ListOperationsRequest\x123\n" +
	"\tfreshness\x18\x01 \x01(\v2\x15.quorate.v1.FreshnessR\tfreshness\x12\x16\n" +
	"\x06number\x18\x02 \x01(\x04R\x06number\"\xe2\x01\n" +
	"\x15SteerOperationRequest\x120\n" +
	"\bmutation\x18\x01 \x01(\v2\x14.quorate.v1.MutationR\bmutation\x12\x16\n" +
	"\x06number\x18\x02 \x01(\x04R\x06number\x12\x16\n" +
	"\x05pause\x18\x03 \x01(\bH\x00R\x05pause\x12\x18\n" +
	"\x06resume\x18\x04 \x01(\bH\x00R\x06resume\x12\x16\n" +
	"\x05retry\x18\x05 \x01(\bH\x00R\x05retry\x12\x14\n" +
	"\x04skip\x18\x06 \x01(\rH\x00R\x04skip\x12\x16\n" +
	"\x05abort\x18\a \x01(\bH\x00R\x05abortB\a\n" +
	"\x05order\"Z\n" +
	"\x10TakeStepsRequest\x120\n" +
	"\asession\x18\x01 \x01(\v2\x16.quorate.v1.SessionKeyR\asession\x12\x14\n" +
	"\x05known\x18\x02 \x01(\x04R\x05known\"\x99\x02\n" +
	"\x11ReportStepRequest\x120\n" +
	"\bmutation\x18\x01 \x01(\v2\x14.quorate.v1.MutationR\bmutation\x120\n" +
	"\asession\x18\x02 \x01(\v2\x16.quorate.v1.SessionKeyR\asession\x12\x1c\n" +
	"\toperation\x18\x03 \x01(\x04R\toperation\x12\x12\n" +
	"\x04step\x18\x04 \x01(\rR\x04step\x12\x18\n" +
	"\aattempt\x18\x05 \x01(\rR\aattempt\x12\x14\n" +
	"\x04done\x18\x06 \x01(\bH\x00R\x04done\x12\x18\n" +
	"\x06failed\x18\a \x01(\tH\x00R\x06failed\x12\x1a\n" +
	"\arunning\x18\b \x01(\tH\x00R\arunningB\b\n" +
	"\x06result\"\x9a\x01\n" +
	"\x13CreateShardsRequest\x120\n" +
	"\bmutation\x18\x01 \x01(\v2\x14.quorate.v1.MutationR\bmutation\x12\x10\n" +
	"\x03set\x18\x02 \x01(\tR\x03set\x12\x14\n" +
	"\x05count\x18\x03 \x01(\rR\x05count\x12)\n" +
	"\x04spec\x18\x04 \x01(\v2\x15.quorate.v1.ShardSpecR\x04spec\"\xa2\x01\n" +
	"\x11ListShardsRequest\x123\n" +
	"\tfreshness\x18\x01 \x01(\v2\x15.quorate.v1.FreshnessR\tfreshness\x12\x10\n" +
	"\x03set\x18\x02 \x01(\tR\x03set\x120\n" +
	"\apreview\x18\x03 \x01(\v2\x16.quorate.v1.ShardOrderR\apreview\x12\x14\n" +
	"\x05shard\x18\x04 \x01(\tR\x05shard\"\x80\x02\n" +
	"\x0fListShardsReply\x12\x1a\n" +
	"\brevision\x18\x01 \x01(\x04R\brevision\x12,\n" +
	"\x04sets\x18\x02 \x03(\v2\x18.quorate.v1.ShardSetViewR\x04sets\x12/\n" +
	"\x05hosts\x18\x03 \x03(\v2\x19.quorate.v1.ShardHostViewR\x05hosts\x12-\n" +
	"\x06shards\x18\x04 \x03(\v2\x15.quorate.v1.ShardViewR\x06shards\x12+\n" +
	"\x05moves\x18\x05 \x03(\v2\x15.quorate.v1.ShardMoveR\x05moves\x12\x16\n" +
	"\x06effect\x18\x06 \x01(\tR\x06effect\"t\n" +
	"\x12SteerShardsRequest\x120\n" +
	"\bmutation\x18\x01 \x01(\v2\x14.quorate.v1.MutationR\bmutation\x12,\n" +
	"\x05order\x18\x02 \x01(\v2\x16.quorate.v1.ShardOrderR\x05order\"\x83\x02\n" +
	"\x11HostShardsRequest\x120\n" +
	"\bmutation\x18\x01 \x01(\v2\x14.quorate.v1.MutationR\bmutation\x120\n" +
	"\asession\x18\x02 \x01(\v2\x16.quorate.v1.SessionKeyR\asession\x12\x10\n" +
	"\x03set\x18\x03 \x01(\tR\x03set\x12>\n" +
	"\x05loads\x18\x04 \x03(\v2(.quorate.v1.HostShardsRequest.LoadsEntryR\x05loads\x1a8\n" +
	"\n" +
	"LoadsEntry\x12\x10\n" +
	"\x03key\x18\x01 \x01(\tR\x03key\x12\x14\n" +
	"\x05value\x18\x02 \x01(\rR\x05value:\x028\x01\"[\n" +
	"\x11TakeShardsRequest\x120\n" +
	"\asession\x18\x01 \x01(\v2\x16.quorate.v1.SessionKeyR\asession\x12\x14\n" +
	"\x05known\x18\x02 \x01(\x04R\x05known\"\x8c\x01\n" +
	"\x0fTakeShardsReply\x12/\n" +
	"\x06hosted\x18\x01 \x03(\v2\x17.quorate.v1.HostedShardR\x06hosted\x12\x16\n" +
	"\x06others\x18\x02 \x03(\tR\x06others\x12\x14\n" +
	"\x05count\x18\x03 \x01(\rR\x05count\x12\x1a\n" +
	"\brevision\x18\x04 \x01(\x04R\brevision\"\x8e\x01\n" +
	"\x12FinishMergeRequest\x120\n" +
	"\bmutation\x18\x01 \x01(\v2\x14.quorate.v1.MutationR\bmutation\x120\n" +
	"\asession\x18\x02 \x01(\v2\x16.quorate.v1.SessionKeyR\asession\x12\x14\n" +
	"\x05shard\x18\x03 \x01(\tR\x05shard\"\x87\x01\n" +
	"\x13HostReplicasRequest\x120\n" +
	"\asession\x18\x01 \x01(\v2\x16.quorate.v1.SessionKeyR\asession\x12\x10\n" +
	"\x03set\x18\x02 \x01(\tR\x03set\x12,\n" +
	"\x06stored\x18\x03 \x03(\v2\x14.quorate.v1.ShardKeyR\x06stored\"~\n" +
	"\x15ReportReplicasRequest\x120\n" +
	"\asession\x18\x01 \x01(\v2\x16.quorate.v1.SessionKeyR\asession\x123\n" +
	"\areports\x18\x02 \x03(\v2\x19.quorate.v1.ReplicaReportR\areports\"d\n" +
	"\x13ReportReplicasReply\x12\x1a\n" +
	"\brevision\x18\x01 \x01(\x04R\brevision\x121\n" +
	"\arefused\x18\x02 \x03(\v2\x17.quorate.v1.ItemRefusalR\arefused\"I\n" +
	"\x12WatchRoutesRequest\x12\x10\n" +
	"\x03set\x18\x01 \x01(\tR\x03set\x12!\n" +
	"\fmin_revision\x18\x02 \x01(\x04R\vminRevision\"w\n" +
	"\x11PageShardsRequest\x123\n" +
	"\tfreshness\x18\x01 \x01(\v2\x15.quorate.v1.FreshnessR\tfreshness\x12\x10\n" +
	"\x03set\x18\x02 \x01(\tR\x03set\x12\x1b\n" +
	"\tfrom_slot\x18\x03 \x01(\rR\bfromSlot\"\xbb\x01\n" +
	"\x0fPageShardsReply\x12\x1a\n" +
	"\brevision\x18\x01 \x01(\x04R\brevision\x12-\n" +
	"\x06shards\x18\x02 \x03(\v2\x15.quorate.v1.ShardViewR\x06shards\x12 \n" +
	"\tnext_slot\x18\x03 \x01(\rH\x00R\bnextSlot\x88\x01\x01\x12-\n" +
	"\x06health\x18\x04 \x03(\v2\x15.quorate.v1.SetHealthR\x06healthB\f\n" +
	"\n" +
	"_next_slot\"]\n" +
	"\x12ListBlockedRequest\x123\n" +
	"\tfreshness\x18\x01 \x01(\v2\x15.quorate.v1.FreshnessR\tfreshness\x12\x12\n" +
	"\x04name\x18\x02 \x01(\tR\x04name\"`\n" +
	"\x10ListBlockedReply\x12\x1a\n" +
	"\brevision\x18\x01 \x01(\x04R\brevision\x120\n" +
	"\x06groups\x18\x02 \x03(\v2\x18.quorate.v1.BlockedGroupR\x06groups\"m\n" +
	"\x11AcceptLossRequest\x120\n" +
	"\bmutation\x18\x01 \x01(\v2\x14.quorate.v1.MutationR\bmutation\x12\x12\n" +
	"\x04name\x18\x02 \x01(\tR\x04name\x12\x12\n" +
	"\x04seen\x18\x03 \x01(\x04R\x04seen\"\xa1\x01\n" +
	"\x10ResizeSetRequest\x120\n" +
	"\bmutation\x18\x01 \x01(\v2\x14.quorate.v1.MutationR\bmutation\x12\x10\n" +
	"\x03set\x18\x02 \x01(\tR\x03set\x12\x12\n" +
	"\x04node\x18\x03 \x01(\tR\x04node\x12\x19\n" +
	"\bis_added\x18\x04 \x01(\bR\aisAdded\x12\x1a\n" +
	"\breplicas\x18\x05 \x01(\rR\breplicas\"\xbd\x01\n" +
	"\x17UpdateSetOptionsRequest\x120\n" +
	"\bmutation\x18\x01 \x01(\v2\x14.quorate.v1.MutationR\bmutation\x12\x10\n" +
	"\x03set\x18\x02 \x01(\tR\x03set\x120\n" +
	"\aoptions\x18\x03 \x01(\v2\x16.quorate.v1.SetOptionsR\aoptions\x12\x1f\n" +
	"\bexpected\x18\x04 \x01(\x04H\x00R\bexpected\x88\x01\x01B\v\n" +
	"\t_expected\"Z\n" +
	"\x12ReleaseNameRequest\x120\n" +
	"\bmutation\x18\x01 \x01(\v2\x14.quorate.v1.MutationR\bmutation\x12\x12\n" +
	"\x04node\x18\x02 \x01(\tR\x04node\"I\n" +
	"\x12GetOverloadRequest\x123\n" +
	"\tfreshness\x18\x01 \x01(\v2\x15.quorate.v1.FreshnessR\tfreshness\"\x84\x02\n" +
	"\x10GetOverloadReply\x12+\n" +
	"\x04mode\x18\x01 \x01(\x0e2\x17.quorate.v1.ClusterModeR\x04mode\x12\x1b\n" +
	"\tis_pinned\x18\x02 \x01(\bR\bisPinned\x12\x18\n" +
	"\areasons\x18\x03 \x03(\tR\areasons\x12M\n" +
	"\vrate_limits\x18\x04 \x03(\v2,.quorate.v1.GetOverloadReply.RateLimitsEntryR\n" +
	"rateLimits\x1a=\n" +
	"\x0fRateLimitsEntry\x12\x10\n" +
	"\x03key\x18\x01 \x01(\tR\x03key\x12\x14\n" +
	"\x05value\x18\x02 \x01(\rR\x05value:\x028\x01\"o\n" +
	"\x0ePinModeRequest\x120\n" +
	"\bmutation\x18\x01 \x01(\v2\x14.quorate.v1.MutationR\bmutation\x12+\n" +
	"\x04mode\x18\x02 \x01(\x0e2\x17.quorate.v1.ClusterModeR\x04mode\"w\n" +
	"\x10LimitRateRequest\x120\n" +
	"\bmutation\x18\x01 \x01(\v2\x14.quorate.v1.MutationR\bmutation\x12\x12\n" +
	"\x04user\x18\x02 \x01(\tR\x04user\x12\x1d\n" +
	"\n" +
	"per_second\x18\x03 \x01(\rR\tperSecond\"a\n" +
	"\x16ListDivergencesRequest\x123\n" +
	"\tfreshness\x18\x01 \x01(\v2\x15.quorate.v1.FreshnessR\tfreshness\x12\x12\n" +
	"\x04node\x18\x02 \x01(\tR\x04node\"P\n" +
	"\x14ListDivergencesReply\x128\n" +
	"\vdivergences\x18\x01 \x03(\v2\x16.quorate.v1.DivergenceR\vdivergences\"q\n" +
	"\x11ReportTailRequest\x120\n" +
	"\bmutation\x18\x01 \x01(\v2\x14.quorate.v1.MutationR\bmutation\x12*\n" +
	"\x04tail\x18\x02 \x01(\v2\x16.quorate.v1.TailReportR\x04tail\"\xa3\x01\n" +
	"\x16SteerDivergenceRequest\x120\n" +
	"\bmutation\x18\x01 \x01(\v2\x14.quorate.v1.MutationR\bmutation\x12\x0e\n" +
	"\x02id\x18\x02 \x01(\x04R\x02id\x12\x14\n" +
	"\x05shard\x18\x03 \x01(\tR\x05shard\x121\n" +
	"\x05order\x18\x04 \x01(\x0e2\x1b.quorate.v1.DivergenceOrderR\x05order\"\xb2\x01\n" +
	"\x1aStartPacedOperationRequest\x120\n" +
	"\bmutation\x18\x01 \x01(\v2\x14.quorate.v1.MutationR\bmutation\x12-\n" +
	"\x04plan\x18\x02 \x01(\v2\x19.quorate.v1.OperationPlanR\x04plan\x123\n" +
	"\x06pacing\x18\x03 \x01(\v2\x1b.quorate.v1.OperationPacingR\x06pacing\"\xc8\x01\n" +
	"\x17DescribeOperationsReply\x12\x1a\n" +
	"\brevision\x18\x01 \x01(\x04R\brevision\x12;\n" +
	"\n" +
	"operations\x18\x02 \x03(\v2\x1b.quorate.v1.OperationDetailR\n" +
	"operations\x12/\n" +
	"\x06agents\x18\x03 \x03(\v2\x17.quorate.v1.AgentDetailR\x06agents\x12#\n" +
	"\rfeature_level\x18\x04 \x01(\rR\ffeatureLevel\"b\n" +
	"\x16CancelOperationRequest\x120\n" +
	"\bmutation\x18\x01 \x01(\v2\x14.quorate.v1.MutationR\bmutation\x12\x16\n" +
	"\x06number\x18\x02 \x01(\x04R\x06number\"r\n" +
	"\x12ExcludeNodeRequest\x120\n" +
	"\bmutation\x18\x01 \x01(\v2\x14.quorate.v1.MutationR\bmutation\x12\x16\n" +
	"\x06number\x18\x02 \x01(\x04R\x06number\x12\x12\n" +
	"\x04node\x18\x03 \x01(\tR\x04node\"Z\n" +
	"\x12ForgetAgentRequest\x120\n" +
	"\bmutation\x18\x01 \x01(\v2\x14.quorate.v1.MutationR\bmutation\x12\x12\n" +
	"\x04node\x18\x02 \x01(\tR\x04node\"-\n" +
	"\x17ListNodePrefixesRequest\x12\x12\n" +
	"\x04node\x18\x01 \x01(\tR\x04node\"3\n" +
	"\x15ListNodePrefixesReply\x12\x1a\n" +
	"\bprefixes\x18\x01 \x03(\tR\bprefixes\"(\n" +
	"\x14ListSetAgentsRequest\x12\x10\n" +
	"\x03set\x18\x01 \x01(\tR\x03set\"E\n" +
	"\x12ListSetAgentsReply\x12/\n" +
	"\x06agents\x18\x01 \x03(\v2\x17.quorate.v1.AgentDetailR\x06agents\"\x8b\x02\n" +
	"\x11OfferAgentRequest\x120\n" +
	"\bmutation\x18\x01 \x01(\v2\x14.quorate.v1.MutationR\bmutation\x120\n" +
	"\asession\x18\x02 \x01(\v2\x16.quorate.v1.SessionKeyR\asession\x12+\n" +
	"\x05agent\x18\x03 \x01(\v2\x15.quorate.v1.AgentViewR\x05agent\x12.\n" +
	"\x06health\x18\x04 \x01(\v2\x16.quorate.v1.NodeHealthR\x06health\x12\x10\n" +
	"\x03seq\x18\x05 \x01(\x04R\x03seq\x12#\n" +
	"\rservice_start\x18\x06 \x01(\x04R\fserviceStart\"\x82\x01\n" +
	"\x0fTakeOrdersReply\x12.\n" +
	"\x06orders\x18\x01 \x03(\v2\x16.quorate.v1.AgentOrderR\x06orders\x12\x1a\n" +
	"\brevision\x18\x02 \x01(\x04R\brevision\x12#\n" +
	"\rservice_start\x18\x03 \x01(\x04R\fserviceStart\"\xd4\x02\n" +
	"\x0eEndStepRequest\x120\n" +
	"\bmutation\x18\x01 \x01(\v2\x14.quorate.v1.MutationR\bmutation\x120\n" +
	"\asession\x18\x02 \x01(\v2\x16.quorate.v1.SessionKeyR\asession\x12\x1c\n" +
	"\toperation\x18\x03 \x01(\x04R\toperation\x12\x12\n" +
	"\x04step\x18\x04 \x01(\rR\x04step\x12\x18\n" +
	"\aattempt\x18\x05 \x01(\rR\aattempt\x12\x14\n" +
	"\x04done\x18\x06 \x01(\bH\x00R\x04done\x12\x18\n" +
	"\x06failed\x18\a \x01(\tH\x00R\x06failed\x12'\n" +
	"\x0eneeds_operator\x18\b \x01(\tH\x00R\rneedsOperator\x12\x16\n" +
	"\x06stdout\x18\t \x01(\tR\x06stdout\x12\x16\n" +
	"\x06stderr\x18\n" +
	" \x01(\tR\x06stderrB\t\n" +
	"\aoutcome\"\xbc\x01\n" +
	"\x13ImportZnodesRequest\x120\n" +
	"\bmutation\x18\x01 \x01(\v2\x14.quorate.v1.MutationR\bmutation\x12\x16\n" +
	"\x06clears\x18\x02 \x01(\bR\x06clears\x12\x12\n" +
	"\x04zxid\x18\x03 \x01(\x03R\x04zxid\x12)\n" +
	"\x06znodes\x18\x04 \x03(\v2\x11.quorate.v1.ZnodeR\x06znodes\x12\x1c\n" +
	"\tcompletes\x18\x05 \x01(\bR\tcompletes*_\n" +
	"\vClusterMode\x12\x1c\n" +
	"\x18CLUSTER_MODE_UNSPECIFIED\x10\x00\x12\x17\n" +
	"\x13CLUSTER_MODE_NORMAL\x10\x01\x12\x19\n" +
	"\x15CLUSTER_MODE_DEGRADED\x10\x022\x8b)\n" +
	"\aQuorate\x124\n" +
	"\x04Node\x12\x12.quorate.v1.NodeUp\x1a\x14.quorate.v1.NodeDown(\x010\x01\x12J\n" +
	"\fCreateGroups\x12\x1f.quorate.v1.CreateGroupsRequest\x1a\x19.quorate.v1.MutationReply\x12H\n" +
	"\vUpdateGroup\x12\x1e.quorate.v1.UpdateGroupRequest\x1a\x19.quorate.v1.MutationReply\x12H\n" +
	"\vDeleteGroup\x12\x1e.quorate.v1.DeleteGroupRequest\x1a\x19.quorate.v1.MutationReply\x12B\n" +
	"\bGetGroup\x12\x1b.quorate.v1.GetGroupRequest\x1a\x19.quorate.v1.GetGroupReply\x12H\n" +
	"\n" +
	"ListGroups\x12\x1d.quorate.v1.ListGroupsRequest\x1a\x1b.quorate.v1.ListGroupsReply\x12F\n" +
	"\vWatchGroups\x12\x1e.quorate.v1.WatchGroupsRequest\x1a\x15.quorate.v1.WatchItem0\x01\x12N\n" +
	"\fExplainGroup\x12\x1f.quorate.v1.ExplainGroupRequest\x1a\x1d.quorate.v1.ExplainGroupReply\x12L\n" +
	"\rTransferGroup\x12 .quorate.v1.TransferGroupRequest\x1a\x19.quorate.v1.MutationReply\x12L\n" +
	"\rAbortTransfer\x12 .quorate.v1.AbortTransferRequest\x1a\x19.quorate.v1.MutationReply\x12E\n" +
	"\tRebalance\x12\x1c.quorate.v1.RebalanceRequest\x1a\x1a.quorate.v1.RebalanceReply\x12E\n" +
	"\tListNodes\x12\x1c.quorate.v1.ListNodesRequest\x1a\x1a.quorate.v1.ListNodesReply\x12D\n" +
	"\tAdmitNode\x12\x1c.quorate.v1.AdmitNodeRequest\x1a\x19.quorate.v1.MutationReply\x12L\n" +
	"\rRevokeSession\x12 .quorate.v1.RevokeSessionRequest\x1a\x19.quorate.v1.MutationReply\x12<\n" +
	"\x06Status\x12\x19.quorate.v1.StatusRequest\x1a\x17.quorate.v1.StatusReply\x12N\n" +
	"\fListWarnings\x12\x1f.quorate.v1.ListWarningsRequest\x1a\x1d.quorate.v1.ListWarningsReply\x12H\n" +
	"\n" +
	"GetHistory\x12\x1d.quorate.v1.GetHistoryRequest\x1a\x1b.quorate.v1.GetHistoryReply\x12D\n" +
	"\tReportLag\x12\x1c.quorate.v1.ReportLagRequest\x1a\x19.quorate.v1.MutationReply\x12T\n" +
	"\x0eTransferLeader\x12!.quorate.v1.TransferLeaderRequest\x1a\x1f.quorate.v1.TransferLeaderReply\x12Q\n" +
	"\rChangeMembers\x12 .quorate.v1.ChangeMembersRequest\x1a\x1e.quorate.v1.ChangeMembersReply\x12B\n" +
	"\bContract\x12\x1b.quorate.v1.ContractRequest\x1a\x19.quorate.v1.ContractReply\x12J\n" +
	"\fChangeAccess\x12\x1f.quorate.v1.ChangeAccessRequest\x1a\x19.quorate.v1.MutationReply\x12H\n" +
	"\n" +
	"ListAccess\x12\x1d.quorate.v1.ListAccessRequest\x1a\x1b.quorate.v1.ListAccessReply\x12K\n" +
	"\vListChanges\x12\x1e.quorate.v1.ListChangesRequest\x1a\x1c.quorate.v1.ListChangesReply\x12N\n" +
	"\fDecideChange\x12\x1f.quorate.v1.DecideChangeRequest\x1a\x1d.quorate.v1.DecideChangeReply\x12K\n" +
	"\vProveTenure\x12\x1e.quorate.v1.ProveTenureRequest\x1a\x1c.quorate.v1.ProveTenureReply\x12B\n" +
	"\bListKeys\x12\x1b.quorate.v1.ListKeysRequest\x1a\x19.quorate.v1.ListKeysReply\x12N\n" +
	"\x0eListKeyHistory\x12\x1b.quorate.v1.ListKeysRequest\x1a\x1f.quorate.v1.ListKeyHistoryReply\x12H\n" +
	"\n" +
	"ReadRecord\x12\x1d.quorate.v1.ReadRecordRequest\x1a\x1b.quorate.v1.ReadRecordReply\x12I\n" +
	"\vQueryRecord\x12\x1d.quorate.v1.ReadRecordRequest\x1a\x1b.quorate.v1.ReadRecordReply\x12K\n" +
	"\vProveRecord\x12\x1e.quorate.v1.ProveRecordRequest\x1a\x1c.quorate.v1.ProveRecordReply\x12T\n" +
	"\x0eStartOperation\x12!.quorate.v1.StartOperationRequest\x1a\x1f.quorate.v1.StartOperationReply\x12N\n" +
	"\x0eSteerOperation\x12!.quorate.v1.SteerOperationRequest\x1a\x19.quorate.v1.MutationReply\x12F\n" +
	"\n" +
	"ReportStep\x12\x1d.quorate.v1.ReportStepRequest\x1a\x19.quorate.v1.MutationReply\x12J\n" +
	"\fCreateShards\x12\x1f.quorate.v1.CreateShardsRequest\x1a\x19.quorate.v1.MutationReply\x12H\n" +
	"\n" +
	"ListShards\x12\x1d.quorate.v1.ListShardsRequest\x1a\x1b.quorate.v1.ListShardsReply\x12H\n" +
	"\vSteerShards\x12\x1e.quorate.v1.SteerShardsRequest\x1a\x19.quorate.v1.MutationReply\x12F\n" +
	"\n" +
	"HostShards\x12\x1d.quorate.v1.HostShardsRequest\x1a\x19.quorate.v1.MutationReply\x12H\n" +
	"\n" +
	"TakeShards\x12\x1d.quorate.v1.TakeShardsRequest\x1a\x1b.quorate.v1.TakeShardsReply\x12H\n" +
	"\vFinishMerge\x12\x1e.quorate.v1.FinishMergeRequest\x1a\x19.quorate.v1.MutationReply\x12J\n" +
	"\fHostReplicas\x12\x1f.quorate.v1.HostReplicasRequest\x1a\x19.quorate.v1.MutationReply\x12T\n" +
	"\x0eReportReplicas\x12!.quorate.v1.ReportReplicasRequest\x1a\x1f.quorate.v1.ReportReplicasReply\x12H\n" +
	"\vWatchRoutes\x12\x1e.quorate.v1.WatchRoutesRequest\x1a\x17.quorate.v1.RouteUpdate0\x01\x12H\n" +
	"\n" +
	"PageShards\x12\x1d.quorate.v1.PageShardsRequest\x1a\x1b.quorate.v1.PageShardsReply\x12K\n" +
	"\vListBlocked\x12\x1e.quorate.v1.ListBlockedRequest\x1a\x1c.quorate.v1.ListBlockedReply\x12G\n" +
	"\n" +
	"AcceptLoss\x12\x1d.quorate.v1.AcceptLossRequest\x1a\x1a.quorate.v1.RebalanceReply\x12D\n" +
	"\tResizeSet\x12\x1c.quorate.v1.ResizeSetRequest\x1a\x19.quorate.v1.MutationReply\x12R\n" +
	"\x10UpdateSetOptions\x12#.quorate.v1.UpdateSetOptionsRequest\x1a\x19.quorate.v1.MutationReply\x12H\n" +
	"\vReleaseName\x12\x1e.quorate.v1.ReleaseNameRequest\x1a\x19.quorate.v1.MutationReply\x12K\n" +
	"\vGetOverload\x12\x1e.quorate.v1.GetOverloadRequest\x1a\x1c.quorate.v1.GetOverloadReply\x12@\n" +
	"\aPinMode\x12\x1a.quorate.v1.PinModeRequest\x1a\x19.quorate.v1.MutationReply\x12D\n" +
	"\tLimitRate\x12\x1c.quorate.v1.LimitRateRequest\x1a\x19.quorate.v1.MutationReply\x12W\n" +
	"\x0fListDivergences\x12\".quorate.v1.ListDivergencesRequest\x1a .quorate.v1.ListDivergencesReply\x12F\n" +
	"\n" +
	"ReportTail\x12\x1d.quorate.v1.ReportTailRequest\x1a\x19.quorate.v1.MutationReply\x12P\n" +
	"\x0fSteerDivergence\x12\".quorate.v1.SteerDivergenceRequest\x1a\x19.quorate.v1.MutationReply\x12K\n" +
	"\rGetTreeStatus\x12\x1d.quorate.v1.TreeStatusRequest\x1a\x1b.quorate.v1.TreeStatusReply\x12Z\n" +
	"\x10ListTreeSessions\x12#.quorate.v1.ListTreeSessionsRequest\x1a!.quorate.v1.ListTreeSessionsReply\x12H\n" +
	"\n" +
	"ListZnodes\x12\x1d.quorate.v1.ListZnodesRequest\x1a\x1b.quorate.v1.ListZnodesReply\x12J\n" +
	"\fImportZnodes\x12\x1f.quorate.v1.ImportZnodesRequest\x1a\x19.quorate.v1.MutationReply\x12^\n" +
	"\x13StartPacedOperation\x12&.quorate.v1.StartPacedOperationRequest\x1a\x1f.quorate.v1.StartOperationReply\x12\\\n" +
	"\x12DescribeOperations\x12!.quorate.v1.ListOperationsRequest\x1a#.quorate.v1.DescribeOperationsReply\x12P\n" +
	"\x0fCancelOperation\x12\".quorate.v1.CancelOperationRequest\x1a\x19.quorate.v1.MutationReply\x12H\n" +
	"\vExcludeNode\x12\x1e.quorate.v1.ExcludeNodeRequest\x1a\x19.quorate.v1.MutationReply\x12H\n" +
	"\vForgetAgent\x12\x1e.quorate.v1.ForgetAgentRequest\x1a\x19.quorate.v1.MutationReply\x12Q\n" +
	"\rListSetAgents\x12 .quorate.v1.ListSetAgentsRequest\x1a\x1e.quorate.v1.ListSetAgentsReply\x12Z\n" +
	"\x10ListNodePrefixes\x12#.quorate.v1.ListNodePrefixesRequest\x1a!.quorate.v1.ListNodePrefixesReply\x12F\n" +
	"\n" +
	"OfferAgent\x12\x1d.quorate.v1.OfferAgentRequest\x1a\x19.quorate.v1.MutationReply\x12G\n" +
	"\n" +
	"TakeOrders\x12\x1c.quorate.v1.TakeStepsRequest\x1a\x1b.quorate.v1.TakeOrdersReply\x12@\n" +
	"\aEndStep\x12\x1a.quorate.v1.EndStepRequest\x1a\x19.quorate.v1.MutationReplyB>\n" +
	"\x0edev.quorate.v1B\fServiceProtoP\x01Z\x1cquorate.dev/sdk/go/quoratev1b\x06proto3"

var (
	file_quorate_v1_service_proto_rawDescOnce sync.Once
	file_quorate_v1_service_proto_rawDescData []byte
)

func file_quorate_v1_service_proto_rawDescGZIP() []byte {
	file_quorate_v1_service_proto_rawDescOnce.Do(func() {
		file_quorate_v1_service_proto_rawDescData = protoimpl.X.CompressGZIP(unsafe.Slice(unsafe.StringData(file_quorate_v1_service_proto_rawDesc), len(file_quorate_v1_service_proto_rawDesc)))
	})
	return file_quorate_v1_service_proto_rawDescData
}

var file_quorate_v1_service_proto_enumTypes = make([]protoimpl.EnumInfo, 1)
var file_quorate_v1_service_proto_msgTypes = make([]protoimpl.MessageInfo, 91)
var file_quorate_v1_service_proto_goTypes = []any{
	(ClusterMode)(0),                   // 0: quorate.v1.ClusterMode
	(*Mutation)(nil),                   // 1: quorate.v1.Mutation
	(*Freshness)(nil),                  // 2: quorate.v1.Freshness
	(*MutationReply)(nil),              // 3: quorate.v1.MutationReply
	(*NamedSpec)(nil),                  // 4: quorate.v1.NamedSpec
	(*CreateGroupsRequest)(nil),        // 5: quorate.v1.CreateGroupsRequest
	(*UpdateGroupRequest)(nil),         // 6: quorate.v1.UpdateGroupRequest
	(*DeleteGroupRequest)(nil),         // 7: quorate.v1.DeleteGroupRequest
	(*GetGroupRequest)(nil),            // 8: quorate.v1.GetGroupRequest
	(*GetGroupReply)(nil),              // 9: quorate.v1.GetGroupReply
	(*ListGroupsRequest)(nil),          // 10: quorate.v1.ListGroupsRequest
	(*ListGroupsReply)(nil),            // 11: quorate.v1.ListGroupsReply
	(*ExplainGroupRequest)(nil),        // 12: quorate.v1.ExplainGroupRequest
	(*ExplainGroupReply)(nil),          // 13: quorate.v1.ExplainGroupReply
	(*ContenderVerdict)(nil),           // 14: quorate.v1.ContenderVerdict
	(*PastTenure)(nil),                 // 15: quorate.v1.PastTenure
	(*TransferGroupRequest)(nil),       // 16: quorate.v1.TransferGroupRequest
	(*AbortTransferRequest)(nil),       // 17: quorate.v1.AbortTransferRequest
	(*RebalanceRequest)(nil),           // 18: quorate.v1.RebalanceRequest
	(*RebalanceReply)(nil),             // 19: quorate.v1.RebalanceReply
	(*ListNodesRequest)(nil),           // 20: quorate.v1.ListNodesRequest
	(*ListNodesReply)(nil),             // 21: quorate.v1.ListNodesReply
	(*AdmitNodeRequest)(nil),           // 22: quorate.v1.AdmitNodeRequest
	(*RevokeSessionRequest)(nil),       // 23: quorate.v1.RevokeSessionRequest
	(*ChangeAccessRequest)(nil),        // 24: quorate.v1.ChangeAccessRequest
	(*ListAccessRequest)(nil),          // 25: quorate.v1.ListAccessRequest
	(*ListAccessReply)(nil),            // 26: quorate.v1.ListAccessReply
	(*ListChangesRequest)(nil),         // 27: quorate.v1.ListChangesRequest
	(*ListChangesReply)(nil),           // 28: quorate.v1.ListChangesReply
	(*DecideChangeRequest)(nil),        // 29: quorate.v1.DecideChangeRequest
	(*DecideChangeReply)(nil),          // 30: quorate.v1.DecideChangeReply
	(*ProveTenureRequest)(nil),         // 31: quorate.v1.ProveTenureRequest
	(*ProveTenureReply)(nil),           // 32: quorate.v1.ProveTenureReply
	(*ListKeysRequest)(nil),            // 33: quorate.v1.ListKeysRequest
	(*ListKeysReply)(nil),              // 34: quorate.v1.ListKeysReply
	(*ListKeyHistoryReply)(nil),        // 35: quorate.v1.ListKeyHistoryReply
	(*MemberKey)(nil),                  // 36: quorate.v1.MemberKey
	(*ReadRecordRequest)(nil),          // 37: quorate.v1.ReadRecordRequest
	(*RecordSubject)(nil),              // 38: quorate.v1.RecordSubject
	(*ReadRecordReply)(nil),            // 39: quorate.v1.ReadRecordReply
	(*ProveRecordRequest)(nil),         // 40: quorate.v1.ProveRecordRequest
	(*ProveRecordReply)(nil),           // 41: quorate.v1.ProveRecordReply
	(*RecordedKeys)(nil),               // 42: quorate.v1.RecordedKeys
	(*StartOperationRequest)(nil),      // 43: quorate.v1.StartOperationRequest
	(*StartOperationReply)(nil),        // 44: quorate.v1.StartOperationReply
	(*ListOperationsRequest)(nil),      // 45: quorate.v1.ListOperationsRequest
	(*SteerOperationRequest)(nil),      // 46: quorate.v1.SteerOperationRequest
	(*TakeStepsRequest)(nil),           // 47: quorate.v1.TakeStepsRequest
	(*ReportStepRequest)(nil),          // 48: quorate.v1.ReportStepRequest
	(*CreateShardsRequest)(nil),        // 49: quorate.v1.CreateShardsRequest
	(*ListShardsRequest)(nil),          // 50: quorate.v1.ListShardsRequest
	(*ListShardsReply)(nil),            // 51: quorate.v1.ListShardsReply
	(*SteerShardsRequest)(nil),         // 52: quorate.v1.SteerShardsRequest
	(*HostShardsRequest)(nil),          // 53: quorate.v1.HostShardsRequest
	(*TakeShardsRequest)(nil),          // 54: quorate.v1.TakeShardsRequest
	(*TakeShardsReply)(nil),            // 55: quorate.v1.TakeShardsReply
	(*FinishMergeRequest)(nil),         // 56: quorate.v1.FinishMergeRequest
	(*HostReplicasRequest)(nil),        // 57: quorate.v1.HostReplicasRequest
	(*ReportReplicasRequest)(nil),      // 58: quorate.v1.ReportReplicasRequest
	(*ReportReplicasReply)(nil),        // 59: quorate.v1.ReportReplicasReply
	(*WatchRoutesRequest)(nil),         // 60: quorate.v1.WatchRoutesRequest
	(*PageShardsRequest)(nil),          // 61: quorate.v1.PageShardsRequest
	(*PageShardsReply)(nil),            // 62: quorate.v1.PageShardsReply
	(*ListBlockedRequest)(nil),         // 63: quorate.v1.ListBlockedRequest
	(*ListBlockedReply)(nil),           // 64: quorate.v1.ListBlockedReply
	(*AcceptLossRequest)(nil),          // 65: quorate.v1.AcceptLossRequest
	(*ResizeSetRequest)(nil),           // 66: quorate.v1.ResizeSetRequest
	(*UpdateSetOptionsRequest)(nil),    // 67: quorate.v1.UpdateSetOptionsRequest
	(*ReleaseNameRequest)(nil),         // 68: quorate.v1.ReleaseNameRequest
	(*GetOverloadRequest)(nil),         // 69: quorate.v1.GetOverloadRequest
	(*GetOverloadReply)(nil),           // 70: quorate.v1.GetOverloadReply
	(*PinModeRequest)(nil),             // 71: quorate.v1.PinModeRequest
	(*LimitRateRequest)(nil),           // 72: quorate.v1.LimitRateRequest
	(*ListDivergencesRequest)(nil),     // 73: quorate.v1.ListDivergencesRequest
	(*ListDivergencesReply)(nil),       // 74: quorate.v1.ListDivergencesReply
	(*ReportTailRequest)(nil),          // 75: quorate.v1.ReportTailRequest
	(*SteerDivergenceRequest)(nil),     // 76: quorate.v1.SteerDivergenceRequest
	(*StartPacedOperationRequest)(nil), // 77: quorate.v1.StartPacedOperationRequest
	(*DescribeOperationsReply)(nil),    // 78: quorate.v1.DescribeOperationsReply
	(*CancelOperationRequest)(nil),     // 79: quorate.v1.CancelOperationRequest
	(*ExcludeNodeRequest)(nil),         // 80: quorate.v1.ExcludeNodeRequest
	(*ForgetAgentRequest)(nil),         // 81: quorate.v1.ForgetAgentRequest
	(*ListNodePrefixesRequest)(nil),    // 82: quorate.v1.ListNodePrefixesRequest
	(*ListNodePrefixesReply)(nil),      // 83: quorate.v1.ListNodePrefixesReply
	(*ListSetAgentsRequest)(nil),       // 84: quorate.v1.ListSetAgentsRequest
	(*ListSetAgentsReply)(nil),         // 85: quorate.v1.ListSetAgentsReply
	(*OfferAgentRequest)(nil),          // 86: quorate.v1.OfferAgentRequest
	(*TakeOrdersReply)(nil),            // 87: quorate.v1.TakeOrdersReply
	(*EndStepRequest)(nil),             // 88: quorate.v1.EndStepRequest
	(*ImportZnodesRequest)(nil),        // 89: quorate.v1.ImportZnodesRequest
	nil,                                // 90: quorate.v1.HostShardsRequest.LoadsEntry
	nil,                                // 91: quorate.v1.GetOverloadReply.RateLimitsEntry
	(*GroupSpec)(nil),                  // 92: quorate.v1.GroupSpec
	(*GroupView)(nil),                  // 93: quorate.v1.GroupView
	(*ContenderView)(nil),              // 94: quorate.v1.ContenderView
	(*GroupState)(nil),                 // 95: quorate.v1.GroupState
	(*FaultReport)(nil),                // 96: quorate.v1.FaultReport
	(Cause)(0),                         // 97: quorate.v1.Cause
	(*NodeView)(nil),                   // 98: quorate.v1.NodeView
	(NodeAdmission)(0),                 // 99: quorate.v1.NodeAdmission
	(*UserRole)(nil),                   // 100: quorate.v1.UserRole
	(*ApprovalRule)(nil),               // 101: quorate.v1.ApprovalRule
	(*WaitingChange)(nil),              // 102: quorate.v1.WaitingChange
	(*Override)(nil),                   // 103: quorate.v1.Override
	(*OperationPlan)(nil),              // 104: quorate.v1.OperationPlan
	(*SessionKey)(nil),                 // 105: quorate.v1.SessionKey
	(*ShardSpec)(nil),                  // 106: quorate.v1.ShardSpec
	(*ShardOrder)(nil),                 // 107: quorate.v1.ShardOrder
	(*ShardSetView)(nil),               // 108: quorate.v1.ShardSetView
	(*ShardHostView)(nil),              // 109: quorate.v1.ShardHostView
	(*ShardView)(nil),                  // 110: quorate.v1.ShardView
	(*ShardMove)(nil),                  // 111: quorate.v1.ShardMove
	(*HostedShard)(nil),                // 112: quorate.v1.HostedShard
	(*ShardKey)(nil),                   // 113: quorate.v1.ShardKey
	(*ReplicaReport)(nil),              // 114: quorate.v1.ReplicaReport
	(*ItemRefusal)(nil),                // 115: quorate.v1.ItemRefusal
	(*SetHealth)(nil),                  // 116: quorate.v1.SetHealth
	(*BlockedGroup)(nil),               // 117: quorate.v1.BlockedGroup
	(*SetOptions)(nil),                 // 118: quorate.v1.SetOptions
	(*Divergence)(nil),                 // 119: quorate.v1.Divergence
	(*TailReport)(nil),                 // 120: quorate.v1.TailReport
	(DivergenceOrder)(0),               // 121: quorate.v1.DivergenceOrder
	(*OperationPacing)(nil),            // 122: quorate.v1.OperationPacing
	(*OperationDetail)(nil),            // 123: quorate.v1.OperationDetail
	(*AgentDetail)(nil),                // 124: quorate.v1.AgentDetail
	(*AgentView)(nil),                  // 125: quorate.v1.AgentView
	(*NodeHealth)(nil),                 // 126: quorate.v1.NodeHealth
	(*AgentOrder)(nil),                 // 127: quorate.v1.AgentOrder
	(*Znode)(nil),                      // 128: quorate.v1.Znode
	(*NodeUp)(nil),                     // 129: quorate.v1.NodeUp
	(*WatchGroupsRequest)(nil),         // 130: quorate.v1.WatchGroupsRequest
	(*StatusRequest)(nil),              // 131: quorate.v1.StatusRequest
	(*ListWarningsRequest)(nil),        // 132: quorate.v1.ListWarningsRequest
	(*GetHistoryRequest)(nil),          // 133: quorate.v1.GetHistoryRequest
	(*ReportLagRequest)(nil),           // 134: quorate.v1.ReportLagRequest
	(*TransferLeaderRequest)(nil),      // 135: quorate.v1.TransferLeaderRequest
	(*ChangeMembersRequest)(nil),       // 136: quorate.v1.ChangeMembersRequest
	(*ContractRequest)(nil),            // 137: quorate.v1.ContractRequest
	(*TreeStatusRequest)(nil),          // 138: quorate.v1.TreeStatusRequest
	(*ListTreeSessionsRequest)(nil),    // 139: quorate.v1.ListTreeSessionsRequest
	(*ListZnodesRequest)(nil),          // 140: quorate.v1.ListZnodesRequest
	(*NodeDown)(nil),                   // 141: quorate.v1.NodeDown
	(*WatchItem)(nil),                  // 142: quorate.v1.WatchItem
	(*StatusReply)(nil),                // 143: quorate.v1.StatusReply
	(*ListWarningsReply)(nil),          // 144: quorate.v1.ListWarningsReply
	(*GetHistoryReply)(nil),            // 145: quorate.v1.GetHistoryReply
	(*TransferLeaderReply)(nil),        // 146: quorate.v1.TransferLeaderReply
	(*ChangeMembersReply)(nil),         // 147: quorate.v1.ChangeMembersReply
	(*ContractReply)(nil),              // 148: quorate.v1.ContractReply
	(*RouteUpdate)(nil),                // 149: quorate.v1.RouteUpdate
	(*TreeStatusReply)(nil),            // 150: quorate.v1.TreeStatusReply
	(*ListTreeSessionsReply)(nil),      // 151: quorate.v1.ListTreeSessionsReply
	(*ListZnodesReply)(nil),            // 152: quorate.v1.ListZnodesReply
}
var file_quorate_v1_service_proto_depIdxs = []int32{
	92,  // 0: quorate.v1.NamedSpec.spec:type_name -> quorate.v1.GroupSpec
	1,   // 1: quorate.v1.CreateGroupsRequest.mutation:type_name -> quorate.v1.Mutation
	4,   // 2: quorate.v1.CreateGroupsRequest.groups:type_name -> quorate.v1.NamedSpec
	1,   // 3: quorate.v1.UpdateGroupRequest.mutation:type_name -> quorate.v1.Mutation
	92,  // 4: quorate.v1.UpdateGroupRequest.spec:type_name -> quorate.v1.GroupSpec
	1,   // 5: quorate.v1.DeleteGroupRequest.mutation:type_name -> quorate.v1.Mutation
	2,   // 6: quorate.v1.GetGroupRequest.freshness:type_name -> quorate.v1.Freshness
	93,  // 7: quorate.v1.GetGroupReply.group:type_name -> quorate.v1.GroupView
	94,  // 8: quorate.v1.GetGroupReply.contenders:type_name -> quorate.v1.ContenderView
	2,   // 9: quorate.v1.ListGroupsRequest.freshness:type_name -> quorate.v1.Freshness
	93,  // 10: quorate.v1.ListGroupsReply.groups:type_name -> quorate.v1.GroupView
	2,   // 11: quorate.v1.ExplainGroupRequest.freshness:type_name -> quorate.v1.Freshness
	95,  // 12: quorate.v1.ExplainGroupReply.state:type_name -> quorate.v1.GroupState
	14,  // 13: quorate.v1.ExplainGroupReply.contenders:type_name -> quorate.v1.ContenderVerdict
	15,  // 14: quorate.v1.ExplainGroupReply.history:type_name -> quorate.v1.PastTenure
	96,  // 15: quorate.v1.ExplainGroupReply.fault_reports:type_name -> quorate.v1.FaultReport
	97,  // 16: quorate.v1.PastTenure.cause:type_name -> quorate.v1.Cause
	97,  // 17: quorate.v1.PastTenure.revoked_for:type_name -> quorate.v1.Cause
	96,  // 18: quorate.v1.PastTenure.fault_reports:type_name -> quorate.v1.FaultReport
	1,   // 19: quorate.v1.TransferGroupRequest.mutation:type_name -> quorate.v1.Mutation
	1,   // 20: quorate.v1.AbortTransferRequest.mutation:type_name -> quorate.v1.Mutation
	1,   // 21: quorate.v1.RebalanceRequest.mutation:type_name -> quorate.v1.Mutation
	2,   // 22: quorate.v1.ListNodesRequest.freshness:type_name -> quorate.v1.Freshness
	98,  // 23: quorate.v1.ListNodesReply.nodes:type_name -> quorate.v1.NodeView
	1,   // 24: quorate.v1.AdmitNodeRequest.mutation:type_name -> quorate.v1.Mutation
	99,  // 25: quorate.v1.AdmitNodeRequest.admission:type_name -> quorate.v1.NodeAdmission
	1,   // 26: quorate.v1.RevokeSessionRequest.mutation:type_name -> quorate.v1.Mutation
	1,   // 27: quorate.v1.ChangeAccessRequest.mutation:type_name -> quorate.v1.Mutation
	100, // 28: quorate.v1.ChangeAccessRequest.grant:type_name -> quorate.v1.UserRole
	100, // 29: quorate.v1.ChangeAccessRequest.revoke:type_name -> quorate.v1.UserRole
	101, // 30: quorate.v1.ChangeAccessRequest.require:type_name -> quorate.v1.ApprovalRule
	42,  // 31: quorate.v1.ChangeAccessRequest.recorded_keys:type_name -> quorate.v1.RecordedKeys
	2,   // 32: quorate.v1.ListAccessRequest.freshness:type_name -> quorate.v1.Freshness
	100, // 33: quorate.v1.ListAccessReply.roles:type_name -> quorate.v1.UserRole
	101, // 34: quorate.v1.ListAccessReply.rules:type_name -> quorate.v1.ApprovalRule
	2,   // 35: quorate.v1.ListChangesRequest.freshness:type_name -> quorate.v1.Freshness
	102, // 36: quorate.v1.ListChangesReply.waiting:type_name -> quorate.v1.WaitingChange
	103, // 37: quorate.v1.ListChangesReply.overrides:type_name -> quorate.v1.Override
	1,   // 38: quorate.v1.DecideChangeRequest.mutation:type_name -> quorate.v1.Mutation
	2,   // 39: quorate.v1.ListKeysRequest.freshness:type_name -> quorate.v1.Freshness
	36,  // 40: quorate.v1.ListKeysReply.keys:type_name -> quorate.v1.MemberKey
	2,   // 41: quorate.v1.ReadRecordRequest.freshness:type_name -> quorate.v1.Freshness
	38,  // 42: quorate.v1.ReadRecordRequest.about:type_name -> quorate.v1.RecordSubject
	2,   // 43: quorate.v1.ProveRecordRequest.freshness:type_name -> quorate.v1.Freshness
	1,   // 44: quorate.v1.StartOperationRequest.mutation:type_name -> quorate.v1.Mutation
	104, // 45: quorate.v1.StartOperationRequest.plan:type_name -> quorate.v1.OperationPlan
	2,   // 46: quorate.v1.ListOperationsRequest.freshness:type_name -> quorate.v1.Freshness
	1,   // 47: quorate.v1.SteerOperationRequest.mutation:type_name -> quorate.v1.Mutation
	105, // 48: quorate.v1.TakeStepsRequest.session:type_name -> quorate.v1.SessionKey
	1,   // 49: quorate.v1.ReportStepRequest.mutation:type_name -> quorate.v1.Mutation
	105, // 50: quorate.v1.ReportStepRequest.session:type_name -> quorate.v1.SessionKey
	1,   // 51: quorate.v1.CreateShardsRequest.mutation:type_name -> quorate.v1.Mutation
	106, // 52: quorate.v1.CreateShardsRequest.spec:type_name -> quorate.v1.ShardSpec
	2,   // 53: quorate.v1.ListShardsRequest.freshness:type_name -> quorate.v1.Freshness
	107, // 54: quorate.v1.ListShardsRequest.preview:type_name -> quorate.v1.ShardOrder
	108, // 55: quorate.v1.ListShardsReply.sets:type_name -> quorate.v1.ShardSetView
	109, // 56: quorate.v1.ListShardsReply.hosts:type_name -> quorate.v1.ShardHostView
	110, // 57: quorate.v1.ListShardsReply.shards:type_name -> quorate.v1.ShardView
	111, // 58: quorate.v1.ListShardsReply.moves:type_name -> quorate.v1.ShardMove
	1,   // 59: quorate.v1.SteerShardsRequest.mutation:type_name -> quorate.v1.Mutation
	107, // 60: quorate.v1.SteerShardsRequest.order:type_name -> quorate.v1.ShardOrder
	1,   // 61: quorate.v1.HostShardsRequest.mutation:type_name -> quorate.v1.Mutation
	105, // 62: quorate.v1.HostShardsRequest.session:type_name -> quorate.v1.SessionKey
	90,  // 63: quorate.v1.HostShardsRequest.loads:type_name -> quorate.v1.HostShardsRequest.LoadsEntry
	105, // 64: quorate.v1.TakeShardsRequest.session:type_name -> quorate.v1.SessionKey
	112, // 65: quorate.v1.TakeShardsReply.hosted:type_name -> quorate.v1.HostedShard
	1,   // 66: quorate.v1.FinishMergeRequest.mutation:type_name -> quorate.v1.Mutation
	105, // 67: quorate.v1.FinishMergeRequest.session:type_name -> quorate.v1.SessionKey
	105, // 68: quorate.v1.HostReplicasRequest.session:type_name -> quorate.v1.SessionKey
	113, // 69: quorate.v1.HostReplicasRequest.stored:type_name -> quorate.v1.ShardKey
	105, // 70: quorate.v1.ReportReplicasRequest.session:type_name -> quorate.v1.SessionKey
	114, // 71: quorate.v1.ReportReplicasRequest.reports:type_name -> quorate.v1.ReplicaReport
	115, // 72: quorate.v1.ReportReplicasReply.refused:type_name -> quorate.v1.ItemRefusal
	2,   // 73: quorate.v1.PageShardsRequest.freshness:type_name -> quorate.v1.Freshness
	110, // 74: quorate.v1.PageShardsReply.shards:type_name -> quorate.v1.ShardView
	116, // 75: quorate.v1.PageShardsReply.health:type_name -> quorate.v1.SetHealth
	2,   // 76: quorate.v1.ListBlockedRequest.freshness:type_name -> quorate.v1.Freshness
	117, // 77: quorate.v1.ListBlockedReply.groups:type_name -> quorate.v1.BlockedGroup
	1,   // 78: quorate.v1.AcceptLossRequest.mutation:type_name -> quorate.v1.Mutation
	1,   // 79: quorate.v1.ResizeSetRequest.mutation:type_name -> quorate.v1.Mutation
	1,   // 80: quorate.v1.UpdateSetOptionsRequest.mutation:type_name -> quorate.v1.Mutation
	118, // 81: quorate.v1.UpdateSetOptionsRequest.options:type_name -> quorate.v1.SetOptions
	1,   // 82: quorate.v1.ReleaseNameRequest.mutation:type_name -> quorate.v1.Mutation
	2,   // 83: quorate.v1.GetOverloadRequest.freshness:type_name -> quorate.v1.Freshness
	0,   // 84: quorate.v1.GetOverloadReply.mode:type_name -> quorate.v1.ClusterMode
	91,  // 85: quorate.v1.GetOverloadReply.rate_limits:type_name -> quorate.v1.GetOverloadReply.RateLimitsEntry
	1,   // 86: quorate.v1.PinModeRequest.mutation:type_name -> quorate.v1.Mutation
	0,   // 87: quorate.v1.PinModeRequest.mode:type_name -> quorate.v1.ClusterMode
	1,   // 88: quorate.v1.LimitRateRequest.mutation:type_name -> quorate.v1.Mutation
	2,   // 89: quorate.v1.ListDivergencesRequest.freshness:type_name -> quorate.v1.Freshness
	119, // 90: quorate.v1.ListDivergencesReply.divergences:type_name -> quorate.v1.Divergence
	1,   // 91: quorate.v1.ReportTailRequest.mutation:type_name -> quorate.v1.Mutation
	120, // 92: quorate.v1.ReportTailRequest.tail:type_name -> quorate.v1.TailReport
	1,   // 93: quorate.v1.SteerDivergenceRequest.mutation:type_name -> quorate.v1.Mutation
	121, // 94: quorate.v1.SteerDivergenceRequest.order:type_name -> quorate.v1.DivergenceOrder
	1,   // 95: quorate.v1.StartPacedOperationRequest.mutation:type_name -> quorate.v1.Mutation
	104, // 96: quorate.v1.StartPacedOperationRequest.plan:type_name -> quorate.v1.OperationPlan
	122, // 97: quorate.v1.StartPacedOperationRequest.pacing:type_name -> quorate.v1.OperationPacing
	123, // 98: quorate.v1.DescribeOperationsReply.operations:type_name -> quorate.v1.OperationDetail
	124, // 99: quorate.v1.DescribeOperationsReply.agents:type_name -> quorate.v1.AgentDetail
	1,   // 100: quorate.v1.CancelOperationRequest.mutation:type_name -> quorate.v1.Mutation
	1,   // 101: quorate.v1.ExcludeNodeRequest.mutation:type_name -> quorate.v1.Mutation
	1,   // 102: quorate.v1.ForgetAgentRequest.mutation:type_name -> quorate.v1.Mutation
	124, // 103: quorate.v1.ListSetAgentsReply.agents:type_name -> quorate.v1.AgentDetail
	1,   // 104: quorate.v1.OfferAgentRequest.mutation:type_name -> quorate.v1.Mutation
	105, // 105: quorate.v1.OfferAgentRequest.session:type_name -> quorate.v1.SessionKey
	125, // 106: quorate.v1.OfferAgentRequest.agent:type_name -> quorate.v1.AgentView
	126, // 107: quorate.v1.OfferAgentRequest.health:type_name -> quorate.v1.NodeHealth
	127, // 108: quorate.v1.TakeOrdersReply.orders:type_name -> quorate.v1.AgentOrder
	1,   // 109: quorate.v1.EndStepRequest.mutation:type_name -> quorate.v1.Mutation
	105, // 110: quorate.v1.EndStepRequest.session:type_name -> quorate.v1.SessionKey
	1,   // 111: quorate.v1.ImportZnodesRequest.mutation:type_name -> quorate.v1.Mutation
	128, // 112: quorate.v1.ImportZnodesRequest.znodes:type_name -> quorate.v1.Znode
	129, // 113: quorate.v1.Quorate.Node:input_type -> quorate.v1.NodeUp
	5,   // 114: quorate.v1.Quorate.CreateGroups:input_type -> quorate.v1.CreateGroupsRequest
	6,   // 115: quorate.v1.Quorate.UpdateGroup:input_type -> quorate.v1.UpdateGroupRequest
	7,   // 116: quorate.v1.Quorate.DeleteGroup:input_type -> quorate.v1.DeleteGroupRequest
	8,   // 117: quorate.v1.Quorate.GetGroup:input_type -> quorate.v1.GetGroupRequest
	10,  // 118: quorate.v1.Quorate.ListGroups:input_type -> quorate.v1.ListGroupsRequest
	130, // 119: quorate.v1.Quorate.WatchGroups:input_type -> quorate.v1.WatchGroupsRequest
	12,  // 120: quorate.v1.Quorate.ExplainGroup:input_type -> quorate.v1.ExplainGroupRequest
	16,  // 121: quorate.v1.Quorate.TransferGroup:input_type -> quorate.v1.TransferGroupRequest
	17,  // 122: quorate.v1.Quorate.AbortTransfer:input_type -> quorate.v1.AbortTransferRequest
	18,  // 123: quorate.v1.Quorate.Rebalance:input_type -> quorate.v1.RebalanceRequest
	20,  // 124: quorate.v1.Quorate.ListNodes:input_type -> quorate.v1.ListNodesRequest
	22,  // 125: quorate.v1.Quorate.AdmitNode:input_type -> quorate.v1.AdmitNodeRequest
	23,  // 126: quorate.v1.Quorate.RevokeSession:input_type -> quorate.v1.RevokeSessionRequest
	131, // 127: quorate.v1.Quorate.Status:input_type -> quorate.v1.StatusRequest
	132, // 128: quorate.v1.Quorate.ListWarnings:input_type -> quorate.v1.ListWarningsRequest
	133, // 129: quorate.v1.Quorate.GetHistory:input_type -> quorate.v1.GetHistoryRequest
	134, // 130: quorate.v1.Quorate.ReportLag:input_type -> quorate.v1.ReportLagRequest
	135, // 131: quorate.v1.Quorate.TransferLeader:input_type -> quorate.v1.TransferLeaderRequest
	136, // 132: quorate.v1.Quorate.ChangeMembers:input_type -> quorate.v1.ChangeMembersRequest
	137, // 133: quorate.v1.Quorate.Contract:input_type -> quorate.v1.ContractRequest
	24,  // 134: quorate.v1.Quorate.ChangeAccess:input_type -> quorate.v1.ChangeAccessRequest
	25,  // 135: quorate.v1.Quorate.ListAccess:input_type -> quorate.v1.ListAccessRequest
	27,  // 136: quorate.v1.Quorate.ListChanges:input_type -> quorate.v1.ListChangesRequest
	29,  // 137: quorate.v1.Quorate.DecideChange:input_type -> quorate.v1.DecideChangeRequest
	31,  // 138: quorate.v1.Quorate.ProveTenure:input_type -> quorate.v1.ProveTenureRequest
	33,  // 139: quorate.v1.Quorate.ListKeys:input_type -> quorate.v1.ListKeysRequest
	33,  // 140: quorate.v1.Quorate.ListKeyHistory:input_type -> quorate.v1.ListKeysRequest
	37,  // 141: quorate.v1.Quorate.ReadRecord:input_type -> quorate.v1.ReadRecordRequest
	37,  // 142: quorate.v1.Quorate.QueryRecord:input_type -> quorate.v1.ReadRecordRequest
	40,  // 143: quorate.v1.Quorate.ProveRecord:input_type -> quorate.v1.ProveRecordRequest
	43,  // 144: quorate.v1.Quorate.StartOperation:input_type -> quorate.v1.StartOperationRequest
	46,  // 145: quorate.v1.Quorate.SteerOperation:input_type -> quorate.v1.SteerOperationRequest
	48,  // 146: quorate.v1.Quorate.ReportStep:input_type -> quorate.v1.ReportStepRequest
	49,  // 147: quorate.v1.Quorate.CreateShards:input_type -> quorate.v1.CreateShardsRequest
	50,  // 148: quorate.v1.Quorate.ListShards:input_type -> quorate.v1.ListShardsRequest
	52,  // 149: quorate.v1.Quorate.SteerShards:input_type -> quorate.v1.SteerShardsRequest
	53,  // 150: quorate.v1.Quorate.HostShards:input_type -> quorate.v1.HostShardsRequest
	54,  // 151: quorate.v1.Quorate.TakeShards:input_type -> quorate.v1.TakeShardsRequest
	56,  // 152: quorate.v1.Quorate.FinishMerge:input_type -> quorate.v1.FinishMergeRequest
	57,  // 153: quorate.v1.Quorate.HostReplicas:input_type -> quorate.v1.HostReplicasRequest
	58,  // 154: quorate.v1.Quorate.ReportReplicas:input_type -> quorate.v1.ReportReplicasRequest
	60,  // 155: quorate.v1.Quorate.WatchRoutes:input_type -> quorate.v1.WatchRoutesRequest
	61,  // 156: quorate.v1.Quorate.PageShards:input_type -> quorate.v1.PageShardsRequest
	63,  // 157: quorate.v1.Quorate.ListBlocked:input_type -> quorate.v1.ListBlockedRequest
	65,  // 158: quorate.v1.Quorate.AcceptLoss:input_type -> quorate.v1.AcceptLossRequest
	66,  // 159: quorate.v1.Quorate.ResizeSet:input_type -> quorate.v1.ResizeSetRequest
	67,  // 160: quorate.v1.Quorate.UpdateSetOptions:input_type -> quorate.v1.UpdateSetOptionsRequest
	68,  // 161: quorate.v1.Quorate.ReleaseName:input_type -> quorate.v1.ReleaseNameRequest
	69,  // 162: quorate.v1.Quorate.GetOverload:input_type -> quorate.v1.GetOverloadRequest
	71,  // 163: quorate.v1.Quorate.PinMode:input_type -> quorate.v1.PinModeRequest
	72,  // 164: quorate.v1.Quorate.LimitRate:input_type -> quorate.v1.LimitRateRequest
	73,  // 165: quorate.v1.Quorate.ListDivergences:input_type -> quorate.v1.ListDivergencesRequest
	75,  // 166: quorate.v1.Quorate.ReportTail:input_type -> quorate.v1.ReportTailRequest
	76,  // 167: quorate.v1.Quorate.SteerDivergence:input_type -> quorate.v1.SteerDivergenceRequest
	138, // 168: quorate.v1.Quorate.GetTreeStatus:input_type -> quorate.v1.TreeStatusRequest
	139, // 169: quorate.v1.Quorate.ListTreeSessions:input_type -> quorate.v1.ListTreeSessionsRequest
	140, // 170: quorate.v1.Quorate.ListZnodes:input_type -> quorate.v1.ListZnodesRequest
	89,  // 171: quorate.v1.Quorate.ImportZnodes:input_type -> quorate.v1.ImportZnodesRequest
	77,  // 172: quorate.v1.Quorate.StartPacedOperation:input_type -> quorate.v1.StartPacedOperationRequest
	45,  // 173: quorate.v1.Quorate.DescribeOperations:input_type -> quorate.v1.ListOperationsRequest
	79,  // 174: quorate.v1.Quorate.CancelOperation:input_type -> quorate.v1.CancelOperationRequest
	80,  // 175: quorate.v1.Quorate.ExcludeNode:input_type -> quorate.v1.ExcludeNodeRequest
	81,  // 176: quorate.v1.Quorate.ForgetAgent:input_type -> quorate.v1.ForgetAgentRequest
	84,  // 177: quorate.v1.Quorate.ListSetAgents:input_type -> quorate.v1.ListSetAgentsRequest
	82,  // 178: quorate.v1.Quorate.ListNodePrefixes:input_type -> quorate.v1.ListNodePrefixesRequest
	86,  // 179: quorate.v1.Quorate.OfferAgent:input_type -> quorate.v1.OfferAgentRequest
	47,  // 180: quorate.v1.Quorate.TakeOrders:input_type -> quorate.v1.TakeStepsRequest
	88,  // 181: quorate.v1.Quorate.EndStep:input_type -> quorate.v1.EndStepRequest
	141, // 182: quorate.v1.Quorate.Node:output_type -> quorate.v1.NodeDown
	3,   // 183: quorate.v1.Quorate.CreateGroups:output_type -> quorate.v1.MutationReply
	3,   // 184: quorate.v1.Quorate.UpdateGroup:output_type -> quorate.v1.MutationReply
	3,   // 185: quorate.v1.Quorate.DeleteGroup:output_type -> quorate.v1.MutationReply
	9,   // 186: quorate.v1.Quorate.GetGroup:output_type -> quorate.v1.GetGroupReply
	11,  // 187: quorate.v1.Quorate.ListGroups:output_type -> quorate.v1.ListGroupsReply
	142, // 188: quorate.v1.Quorate.WatchGroups:output_type -> quorate.v1.WatchItem
	13,  // 189: quorate.v1.Quorate.ExplainGroup:output_type -> quorate.v1.ExplainGroupReply
	3,   // 190: quorate.v1.Quorate.TransferGroup:output_type -> quorate.v1.MutationReply
	3,   // 191: quorate.v1.Quorate.AbortTransfer:output_type -> quorate.v1.MutationReply
	19,  // 192: quorate.v1.Quorate.Rebalance:output_type -> quorate.v1.RebalanceReply
	21,  // 193: quorate.v1.Quorate.ListNodes:output_type -> quorate.v1.ListNodesReply
	3,   // 194: quorate.v1.Quorate.AdmitNode:output_type -> quorate.v1.MutationReply
	3,   // 195: quorate.v1.Quorate.RevokeSession:output_type -> quorate.v1.MutationReply
	143, // 196: quorate.v1.Quorate.Status:output_type -> quorate.v1.StatusReply
	144, // 197: quorate.v1.Quorate.ListWarnings:output_type -> quorate.v1.ListWarningsReply
	145, // 198: quorate.v1.Quorate.GetHistory:output_type -> quorate.v1.GetHistoryReply
	3,   // 199: quorate.v1.Quorate.ReportLag:output_type -> quorate.v1.MutationReply
	146, // 200: quorate.v1.Quorate.TransferLeader:output_type -> quorate.v1.TransferLeaderReply
	147, // 201: quorate.v1.Quorate.ChangeMembers:output_type -> quorate.v1.ChangeMembersReply
	148, // 202: quorate.v1.Quorate.Contract:output_type -> quorate.v1.ContractReply
	3,   // 203: quorate.v1.Quorate.ChangeAccess:output_type -> quorate.v1.MutationReply
	26,  // 204: quorate.v1.Quorate.ListAccess:output_type -> quorate.v1.ListAccessReply
	28,  // 205: quorate.v1.Quorate.ListChanges:output_type -> quorate.v1.ListChangesReply
	30,  // 206: quorate.v1.Quorate.DecideChange:output_type -> quorate.v1.DecideChangeReply
	32,  // 207: quorate.v1.Quorate.ProveTenure:output_type -> quorate.v1.ProveTenureReply
	34,  // 208: quorate.v1.Quorate.ListKeys:output_type -> quorate.v1.ListKeysReply
	35,  // 209: quorate.v1.Quorate.ListKeyHistory:output_type -> quorate.v1.ListKeyHistoryReply
	39,  // 210: quorate.v1.Quorate.ReadRecord:output_type -> quorate.v1.ReadRecordReply
	39,  // 211: quorate.v1.Quorate.QueryRecord:output_type -> quorate.v1.ReadRecordReply
	41,  // 212: quorate.v1.Quorate.ProveRecord:output_type -> quorate.v1.ProveRecordReply
	44,  // 213: quorate.v1.Quorate.StartOperation:output_type -> quorate.v1.StartOperationReply
	3,   // 214: quorate.v1.Quorate.SteerOperation:output_type -> quorate.v1.MutationReply
	3,   // 215: quorate.v1.Quorate.ReportStep:output_type -> quorate.v1.MutationReply
	3,   // 216: quorate.v1.Quorate.CreateShards:output_type -> quorate.v1.MutationReply
	51,  // 217: quorate.v1.Quorate.ListShards:output_type -> quorate.v1.ListShardsReply
	3,   // 218: quorate.v1.Quorate.SteerShards:output_type -> quorate.v1.MutationReply
	3,   // 219: quorate.v1.Quorate.HostShards:output_type -> quorate.v1.MutationReply
	55,  // 220: quorate.v1.Quorate.TakeShards:output_type -> quorate.v1.TakeShardsReply
	3,   // 221: quorate.v1.Quorate.FinishMerge:output_type -> quorate.v1.MutationReply
	3,   // 222: quorate.v1.Quorate.HostReplicas:output_type -> quorate.v1.MutationReply
	59,  // 223: quorate.v1.Quorate.ReportReplicas:output_type -> quorate.v1.ReportReplicasReply
	149, // 224: quorate.v1.Quorate.WatchRoutes:output_type -> quorate.v1.RouteUpdate
	62,  // 225: quorate.v1.Quorate.PageShards:output_type -> quorate.v1.PageShardsReply
	64,  // 226: quorate.v1.Quorate.ListBlocked:output_type -> quorate.v1.ListBlockedReply
	19,  // 227: quorate.v1.Quorate.AcceptLoss:output_type -> quorate.v1.RebalanceReply
	3,   // 228: quorate.v1.Quorate.ResizeSet:output_type -> quorate.v1.MutationReply
	3,   // 229: quorate.v1.Quorate.UpdateSetOptions:output_type -> quorate.v1.MutationReply
	3,   // 230: quorate.v1.Quorate.ReleaseName:output_type -> quorate.v1.MutationReply
	70,  // 231: quorate.v1.Quorate.GetOverload:output_type -> quorate.v1.GetOverloadReply
	3,   // 232: quorate.v1.Quorate.PinMode:output_type -> quorate.v1.MutationReply
	3,   // 233: quorate.v1.Quorate.LimitRate:output_type -> quorate.v1.MutationReply
	74,  // 234: quorate.v1.Quorate.ListDivergences:output_type -> quorate.v1.ListDivergencesReply
	3,   // 235: quorate.v1.Quorate.ReportTail:output_type -> quorate.v1.MutationReply
	3,   // 236: quorate.v1.Quorate.SteerDivergence:output_type -> quorate.v1.MutationReply
	150, // 237: quorate.v1.Quorate.GetTreeStatus:output_type -> quorate.v1.TreeStatusReply
	151, // 238: quorate.v1.Quorate.ListTreeSessions:output_type -> quorate.v1.ListTreeSessionsReply
	152, // 239: quorate.v1.Quorate.ListZnodes:output_type -> quorate.v1.ListZnodesReply
	3,   // 240: quorate.v1.Quorate.ImportZnodes:output_type -> quorate.v1.MutationReply
	44,  // 241: quorate.v1.Quorate.StartPacedOperation:output_type -> quorate.v1.StartOperationReply
	78,  // 242: quorate.v1.Quorate.DescribeOperations:output_type -> quorate.v1.DescribeOperationsReply
	3,   // 243: quorate.v1.Quorate.CancelOperation:output_type -> quorate.v1.MutationReply
	3,   // 244: quorate.v1.Quorate.ExcludeNode:output_type -> quorate.v1.MutationReply
	3,   // 245: quorate.v1.Quorate.ForgetAgent:output_type -> quorate.v1.MutationReply
	85,  // 246: quorate.v1.Quorate.ListSetAgents:output_type -> quorate.v1.ListSetAgentsReply
	83,  // 247: quorate.v1.Quorate.ListNodePrefixes:output_type -> quorate.v1.ListNodePrefixesReply
	3,   // 248: quorate.v1.Quorate.OfferAgent:output_type -> quorate.v1.MutationReply
	87,  // 249: quorate.v1.Quorate.TakeOrders:output_type -> quorate.v1.TakeOrdersReply
	3,   // 250: quorate.v1.Quorate.EndStep:output_type -> quorate.v1.MutationReply
	182, // [182:251] is the sub-list for method output_type
	113, // [113:182] is the sub-list for method input_type
	113, // [113:113] is the sub-list for extension type_name
	113, // [113:113] is the sub-list for extension extendee
	0,   // [0:113] is the sub-list for field type_name
}

func init() { file_quorate_v1_service_proto_init() }
func file_quorate_v1_service_proto_init() {
	if File_quorate_v1_service_proto != nil {
		return
	}
	file_quorate_v1_access_proto_init()
	file_quorate_v1_divergence_proto_init()
	file_quorate_v1_group_proto_init()
	file_quorate_v1_node_proto_init()
	file_quorate_v1_operation_proto_init()
	file_quorate_v1_replica_proto_init()
	file_quorate_v1_shard_proto_init()
	file_quorate_v1_status_proto_init()
	file_quorate_v1_tenure_proto_init()
	file_quorate_v1_tree_proto_init()
	file_quorate_v1_watch_proto_init()
	file_quorate_v1_service_proto_msgTypes[5].OneofWrappers = []any{}
	file_quorate_v1_service_proto_msgTypes[6].OneofWrappers = []any{}
	file_quorate_v1_service_proto_msgTypes[12].OneofWrappers = []any{}
	file_quorate_v1_service_proto_msgTypes[14].OneofWrappers = []any{}
	file_quorate_v1_service_proto_msgTypes[15].OneofWrappers = []any{}
	file_quorate_v1_service_proto_msgTypes[23].OneofWrappers = []any{
		(*ChangeAccessRequest_Grant)(nil),
		(*ChangeAccessRequest_Revoke)(nil),
		(*ChangeAccessRequest_Enabled)(nil),
		(*ChangeAccessRequest_Require)(nil),
		(*ChangeAccessRequest_Recorded)(nil),
		(*ChangeAccessRequest_RecordedKeys)(nil),
		(*ChangeAccessRequest_RecordKeptMs)(nil),
	}
	file_quorate_v1_service_proto_msgTypes[28].OneofWrappers = []any{
		(*DecideChangeRequest_Approve)(nil),
		(*DecideChangeRequest_Override)(nil),
	}
	file_quorate_v1_service_proto_msgTypes[37].OneofWrappers = []any{
		(*RecordSubject_Group)(nil),
		(*RecordSubject_Node)(nil),
		(*RecordSubject_User)(nil),
		(*RecordSubject_Key)(nil),
		(*RecordSubject_Servers)(nil),
	}
	file_quorate_v1_service_proto_msgTypes[39].OneofWrappers = []any{
		(*ProveRecordRequest_Item)(nil),
		(*ProveRecordRequest_SizeBefore)(nil),
	}
	file_quorate_v1_service_proto_msgTypes[45].OneofWrappers = []any{
		(*SteerOperationRequest_Pause)(nil),
		(*SteerOperationRequest_Resume)(nil),
		(*SteerOperationRequest_Retry)(nil),
		(*SteerOperationRequest_Skip)(nil),
		(*SteerOperationRequest_Abort)(nil),
	}
	file_quorate_v1_service_proto_msgTypes[47].OneofWrappers = []any{
		(*ReportStepRequest_Done)(nil),
		(*ReportStepRequest_Failed)(nil),
		(*ReportStepRequest_Running)(nil),
	}
	file_quorate_v1_service_proto_msgTypes[61].OneofWrappers = []any{}
	file_quorate_v1_service_proto_msgTypes[66].OneofWrappers = []any{}
	file_quorate_v1_service_proto_msgTypes[87].OneofWrappers = []any{
		(*EndStepRequest_Done)(nil),
		(*EndStepRequest_Failed)(nil),
		(*EndStepRequest_NeedsOperator)(nil),
	}
	type x struct{}
	out := protoimpl.TypeBuilder{
		File: protoimpl.DescBuilder{
			GoPackagePath: reflect.TypeOf(x{}).PkgPath(),
			RawDescriptor: unsafe.Slice(unsafe.StringData(file_quorate_v1_service_proto_rawDesc), len(file_quorate_v1_service_proto_rawDesc)),
			NumEnums:      1,
			NumMessages:   91,
			NumExtensions: 0,
			NumServices:   1,
		},
		GoTypes:           file_quorate_v1_service_proto_goTypes,
		DependencyIndexes: file_quorate_v1_service_proto_depIdxs,
		EnumInfos:         file_quorate_v1_service_proto_enumTypes,
		MessageInfos:      file_quorate_v1_service_proto_msgTypes,
	}.Build()
	File_quorate_v1_service_proto = out.File
	file_quorate_v1_service_proto_goTypes = nil
	file_quorate_v1_service_proto_depIdxs = nil
}
