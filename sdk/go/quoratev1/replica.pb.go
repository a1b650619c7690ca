// Replica sets: hosting shards so that no acknowledged write is lost. First read the rules of a
// session in node.proto.
//
// # Words
//
// A *copy* is one shard's data on one node. Its *position* is a pair: the token of the last tenure
// that it joined, and an offset that rises with each write. Compare tokens first. A *member* is a
// copy in the shard's replica set.
//
// A set has *fixed slots* if the `prefer` of its group spec has the label `quorate/fixed-slots`.
// Its shards are never split or merged, so its nodes can leave out rules 14 and 16.
//
// `sdk/vectors` has recorded inputs and outputs of these rules, for a host's tests.
//
// # Every node
//
// 1. Store each copy under its `ShardKey`, name and id. When you create a copy, draw a random
//    `data` id other than 0, and store it with the data. If data is lost, or may be after an
//    unclean stop, stop leading, draw a new id, and report `stand` with it.
// 2. In each new session, call `HostReplicas` with all copies of the set that are on disk. Orders
//    then come on the session's stream as `ReplicaDirective`s. They share their numbers with the
//    other directives; process all in order. A new process must open a new session, never resume
//    an old one's: the servers trust a session's last leader to have every acknowledged write.
// 3. On `host`, create the copy if it is missing. Each assignment replaces the one before. While
//    its `standing` is not your copy's id, report `stand`, again every ten seconds if it is
//    refused. Report it again to change your endpoints or priority; new endpoints end a tenure that
//    you hold. Do not send `Contend` for these shards.
// 4. On `delete`, delete the copy, then report `deleted`. Never delete for another reason: not if a
//    `Standing` lacks the shard, and not if the servers do not know it. In that case only stop
//    leading and following.
// 5. Keep a *fence* for each copy: the highest token of a poll or of an assignment's leader. Accept
//    writes only from the leader in the newest assignment, and only if its token is the fence.
//    After a restart, accept none until an assignment has arrived.
// 6. On `Poll`, raise the fence of the copy with its `shard_id`, wait for writes in flight, then
//    report `answer` with the durable position. Answer `Prepare` with `ready`.
// 7. Send one `ReportReplicas` at a time, and repeat it until it is answered. A stale report does
//    nothing; the next assignment says what is still needed.
//
// # A follower
//
// 8. Follow the leader unless your role is WAITING. To *join* its tenure, drop the writes that it
//    lacks, and get all that it had when it began. Only then may your position have its token.
//    Until then your position must stay true, also after a crash: a log in which each tenure begins
//    with an entry, as in Raft, does this. After an accepted loss you may have to drop acknowledged
//    writes. So a log that lacks a compacted value, and also the write that overwrote it, has the
//    position before that value, and goes back there for each new leader.
// 9. Tell the leader your node, your `data` id and your position, but only once that is durable.
//    While there are no writes, repeat it about once a second.
// 10. While your role is LOADING, report `progress` about every ten seconds if you got further, and
//    with `is_loaded` once you have joined and caught up.
//
// # The leader
//
// 11. Lead when an assignment names your node as the leader, and `set` has your copy's id. First
//    join your own tenure durably. Serve a key only while rule 4 of node.proto allows it under the
//    same token, and the key's slot is in `slots`.
// 12. Acknowledge a write once you and `acks` other members of `set` have it durably, under your
//    token. A copy counts only if its node and its `data` id are those of a member. Serve no read
//    before your tenure's start is acknowledged in this way, and no value that is not.
// 13. On a `change` with `members`, wait until `acks` other members of the new set (all others, if
//    it has fewer) have told you their position again: they may have died since the last write.
//    Then note your offset, and from there on keep rule 12 for both sets. Confirm once as many
//    have reached that offset under your token.
// 14. On a `change` with `give`, stop serving its slots. Wait until each write to them that is in
//    flight is in your copy or has failed for good: one that lands after the copying is lost, even
//    if you acknowledge it. Wait until your copy of the shard `to` leads under the given token,
//    and store this assignment's `version` there as in rule 15.
//    Through that shard's log, replace all that it has in these slots by your keys. Confirm once
//    all members there have that write: each will drop these keys from this shard. If you answer
//    writes before they are replicated, also wait until the copied ones are. Until then,
//    report `progress` for this shard about every ten seconds if you or the followers there got
//    further. If that write is acknowledged and the remaining members get no further for five
//    seconds, or for as long as the copying has taken if that is more, you must serve the slots
//    again, and never confirm this `version`. Otherwise one member that hangs stops them for
//    minutes. A shard that `is_forming` is led only for this: it serves nothing, and has no tenure.
// 15. To confirm, store the assignment's `version` durably in the copy, then report `confirm`. Go
//    on under rules 13 and 14 until an assignment without this change arrives.
// 16. Keys outside `slots` are garbage. Remove them only through the log, and never under a
//    token under which the copy has taken slots over: you may not know yet that they are yours.
// 17. On `Drain`, stop serving, wait for writes in flight and until the successor has them all, and
//    report `released`. A poll follows, so a position is not needed. With one, the poll waits until
//    its deadline for a copy that has reached it. Wait for two seconds at most, since the successor
//    may hang. Then serve again and report `declined`, or release anyway if you shut down. On
//    `Continue`, serve again unless you have released.
// 18. A member *lags* if for five seconds it has not told you a position with all that you had at
//    their start. You are *cut off* if all other members lag, and none got further in that time.
//    Report `lag` whenever either changes, and every ten seconds while a member lags. Send it in a
//    request without other kinds of report, and go on if that is refused: it needs feature level
//    4. Handovers avoid members that lag, and a leader that is cut off is replaced.

// Code generated by protoc-gen-go. DO NOT EDIT.
// versions:
// 	protoc-gen-go v1.36.12
// 	protoc        (unknown)
// source: quorate/v1/replica.proto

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

type ReplicaRole int32

const (
	ReplicaRole_REPLICA_ROLE_UNSPECIFIED ReplicaRole = 0
	// Keep the copy and answer polls, but copy nothing.
	ReplicaRole_REPLICA_ROLE_WAITING ReplicaRole = 1
	// Follow the leader, and report progress.
	ReplicaRole_REPLICA_ROLE_LOADING   ReplicaRole = 2
	ReplicaRole_REPLICA_ROLE_FOLLOWING ReplicaRole = 3
)

// Enum value maps for ReplicaRole.
var (
	ReplicaRole_name = map[int32]string{
		0: "REPLICA_ROLE_UNSPECIFIED",
		1: "REPLICA_ROLE_WAITING",
		2: "REPLICA_ROLE_LOADING",
		3: "REPLICA_ROLE_FOLLOWING",
	}
	ReplicaRole_value = map[string]int32{
		"REPLICA_ROLE_UNSPECIFIED": 0,
		"REPLICA_ROLE_WAITING":     1,
		"REPLICA_ROLE_LOADING":     2,
		"REPLICA_ROLE_FOLLOWING":   3,
	}
)

func (x ReplicaRole) Enum() *ReplicaRole {
	p := new(ReplicaRole)
	*p = x
	return p
}

func (x ReplicaRole) String() string {
	return protoimpl.X.EnumStringOf(x.Descriptor(), protoreflect.EnumNumber(x))
}

func (ReplicaRole) Descriptor() protoreflect.EnumDescriptor {
	return file_quorate_v1_replica_proto_enumTypes[0].Descriptor()
}

func (ReplicaRole) Type() protoreflect.EnumType {
	return &file_quorate_v1_replica_proto_enumTypes[0]
}

func (x ReplicaRole) Number() protoreflect.EnumNumber {
	return protoreflect.EnumNumber(x)
}

// Deprecated: Use ReplicaRole.Descriptor instead.
func (ReplicaRole) EnumDescriptor() ([]byte, []int) {
	return file_quorate_v1_replica_proto_rawDescGZIP(), []int{0}
}

// A shard's identity, under which nodes store its data.
type ShardKey struct {
	state protoimpl.MessageState `protogen:"open.v1"`
	Name  string                 `protobuf:"bytes,1,opt,name=name,proto3" json:"name,omitempty"`
	// Differs between clusters, and between shards that had the same name. A restore keeps it,
	// if the snapshot has it.
	Id            uint64 `protobuf:"fixed64,2,opt,name=id,proto3" json:"id,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ShardKey) Reset() {
	*x = ShardKey{}
	mi := &file_quorate_v1_replica_proto_msgTypes[0]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ShardKey) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ShardKey) ProtoMessage() {}

func (x *ShardKey) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_replica_proto_msgTypes[0]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ShardKey.ProtoReflect.Descriptor instead.
func (*ShardKey) Descriptor() ([]byte, []int) {
	return file_quorate_v1_replica_proto_rawDescGZIP(), []int{0}
}

func (x *ShardKey) GetName() string {
	if x != nil {
		return x.Name
	}
	return ""
}

func (x *ShardKey) GetId() uint64 {
	if x != nil {
		return x.Id
	}
	return 0
}

type DataPosition struct {
	state protoimpl.MessageState `protogen:"open.v1"`
	// The token of the last tenure that the copy joined; 0 if it joined none.
	Token         uint64 `protobuf:"varint,1,opt,name=token,proto3" json:"token,omitempty"`
	Offset        uint64 `protobuf:"varint,2,opt,name=offset,proto3" json:"offset,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *DataPosition) Reset() {
	*x = DataPosition{}
	mi := &file_quorate_v1_replica_proto_msgTypes[1]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *DataPosition) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*DataPosition) ProtoMessage() {}

func (x *DataPosition) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_replica_proto_msgTypes[1]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use DataPosition.ProtoReflect.Descriptor instead.
func (*DataPosition) Descriptor() ([]byte, []int) {
	return file_quorate_v1_replica_proto_rawDescGZIP(), []int{1}
}

func (x *DataPosition) GetToken() uint64 {
	if x != nil {
		return x.Token
	}
	return 0
}

func (x *DataPosition) GetOffset() uint64 {
	if x != nil {
		return x.Offset
	}
	return 0
}

type SetMember struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	Node          string                 `protobuf:"bytes,1,opt,name=node,proto3" json:"node,omitempty"`
	Data          uint64                 `protobuf:"fixed64,2,opt,name=data,proto3" json:"data,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *SetMember) Reset() {
	*x = SetMember{}
	mi := &file_quorate_v1_replica_proto_msgTypes[2]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *SetMember) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*SetMember) ProtoMessage() {}

func (x *SetMember) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_replica_proto_msgTypes[2]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use SetMember.ProtoReflect.Descriptor instead.
func (*SetMember) Descriptor() ([]byte, []int) {
	return file_quorate_v1_replica_proto_rawDescGZIP(), []int{2}
}

func (x *SetMember) GetNode() string {
	if x != nil {
		return x.Node
	}
	return ""
}

func (x *SetMember) GetData() uint64 {
	if x != nil {
		return x.Data
	}
	return 0
}

type ReplicaSet struct {
	state protoimpl.MessageState `protogen:"open.v1"`
	// Including the leader. Empty until the shard's first election.
	Members []*SetMember `protobuf:"bytes,1,rep,name=members,proto3" json:"members,omitempty"`
	// How many members besides the leader must have a write before it is acknowledged.
	Acks          uint32 `protobuf:"varint,2,opt,name=acks,proto3" json:"acks,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ReplicaSet) Reset() {
	*x = ReplicaSet{}
	mi := &file_quorate_v1_replica_proto_msgTypes[3]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ReplicaSet) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ReplicaSet) ProtoMessage() {}

func (x *ReplicaSet) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_replica_proto_msgTypes[3]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ReplicaSet.ProtoReflect.Descriptor instead.
func (*ReplicaSet) Descriptor() ([]byte, []int) {
	return file_quorate_v1_replica_proto_rawDescGZIP(), []int{3}
}

func (x *ReplicaSet) GetMembers() []*SetMember {
	if x != nil {
		return x.Members
	}
	return nil
}

func (x *ReplicaSet) GetAcks() uint32 {
	if x != nil {
		return x.Acks
	}
	return 0
}

// Another shard takes over slots, in a split or a merge.
type GiveSlots struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	Slots         *Slots                 `protobuf:"bytes,1,opt,name=slots,proto3" json:"slots,omitempty"`
	To            *ShardKey              `protobuf:"bytes,2,opt,name=to,proto3" json:"to,omitempty"`
	Token         uint64                 `protobuf:"varint,3,opt,name=token,proto3" json:"token,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *GiveSlots) Reset() {
	*x = GiveSlots{}
	mi := &file_quorate_v1_replica_proto_msgTypes[4]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *GiveSlots) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*GiveSlots) ProtoMessage() {}

func (x *GiveSlots) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_replica_proto_msgTypes[4]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use GiveSlots.ProtoReflect.Descriptor instead.
func (*GiveSlots) Descriptor() ([]byte, []int) {
	return file_quorate_v1_replica_proto_rawDescGZIP(), []int{4}
}

func (x *GiveSlots) GetSlots() *Slots {
	if x != nil {
		return x.Slots
	}
	return nil
}

func (x *GiveSlots) GetTo() *ShardKey {
	if x != nil {
		return x.To
	}
	return nil
}

func (x *GiveSlots) GetToken() uint64 {
	if x != nil {
		return x.Token
	}
	return 0
}

type ShardLeader struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	Node          string                 `protobuf:"bytes,1,opt,name=node,proto3" json:"node,omitempty"`
	Token         uint64                 `protobuf:"varint,2,opt,name=token,proto3" json:"token,omitempty"`
	Endpoints     []string               `protobuf:"bytes,3,rep,name=endpoints,proto3" json:"endpoints,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ShardLeader) Reset() {
	*x = ShardLeader{}
	mi := &file_quorate_v1_replica_proto_msgTypes[5]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ShardLeader) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ShardLeader) ProtoMessage() {}

func (x *ShardLeader) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_replica_proto_msgTypes[5]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ShardLeader.ProtoReflect.Descriptor instead.
func (*ShardLeader) Descriptor() ([]byte, []int) {
	return file_quorate_v1_replica_proto_rawDescGZIP(), []int{5}
}

func (x *ShardLeader) GetNode() string {
	if x != nil {
		return x.Node
	}
	return ""
}

func (x *ShardLeader) GetToken() uint64 {
	if x != nil {
		return x.Token
	}
	return 0
}

func (x *ShardLeader) GetEndpoints() []string {
	if x != nil {
		return x.Endpoints
	}
	return nil
}

// All that a node needs to know about a shard that it hosts.
type Assignment struct {
	state protoimpl.MessageState `protogen:"open.v1"`
	Shard *ShardKey              `protobuf:"bytes,1,opt,name=shard,proto3" json:"shard,omitempty"`
	Slots *Slots                 `protobuf:"bytes,2,opt,name=slots,proto3" json:"slots,omitempty"`
	// Rises when the slots change hands, at a split or a merge.
	Epoch uint64 `protobuf:"varint,3,opt,name=epoch,proto3" json:"epoch,omitempty"`
	// Rises when `set` or `change` changes.
	Version uint64      `protobuf:"varint,4,opt,name=version,proto3" json:"version,omitempty"`
	Set     *ReplicaSet `protobuf:"bytes,5,opt,name=set,proto3" json:"set,omitempty"`
	// What the leader is to confirm, if anything.
	//
	// Types that are valid to be assigned to Change:
	//
	//	*Assignment_Members
	//	*Assignment_Give
	Change isAssignment_Change `protobuf_oneof:"change"`
	Leader *ShardLeader        `protobuf:"bytes,8,opt,name=leader,proto3,oneof" json:"leader,omitempty"`
	// It is the new half of an unfinished split.
	IsForming bool        `protobuf:"varint,9,opt,name=is_forming,json=isForming,proto3" json:"is_forming,omitempty"`
	Role      ReplicaRole `protobuf:"varint,10,opt,name=role,proto3,enum=quorate.v1.ReplicaRole" json:"role,omitempty"`
	// The copy with which this session stands for the shard.
	Standing      *uint64 `protobuf:"fixed64,11,opt,name=standing,proto3,oneof" json:"standing,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *Assignment) Reset() {
	*x = Assignment{}
	mi := &file_quorate_v1_replica_proto_msgTypes[6]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *Assignment) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*Assignment) ProtoMessage() {}

func (x *Assignment) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_replica_proto_msgTypes[6]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use Assignment.ProtoReflect.Descriptor instead.
func (*Assignment) Descriptor() ([]byte, []int) {
	return file_quorate_v1_replica_proto_rawDescGZIP(), []int{6}
}

func (x *Assignment) GetShard() *ShardKey {
	if x != nil {
		return x.Shard
	}
	return nil
}

func (x *Assignment) GetSlots() *Slots {
	if x != nil {
		return x.Slots
	}
	return nil
}

func (x *Assignment) GetEpoch() uint64 {
	if x != nil {
		return x.Epoch
	}
	return 0
}

func (x *Assignment) GetVersion() uint64 {
	if x != nil {
		return x.Version
	}
	return 0
}

func (x *Assignment) GetSet() *ReplicaSet {
	if x != nil {
		return x.Set
	}
	return nil
}

func (x *Assignment) GetChange() isAssignment_Change {
	if x != nil {
		return x.Change
	}
	return nil
}

func (x *Assignment) GetMembers() *ReplicaSet {
	if x != nil {
		if x, ok := x.Change.(*Assignment_Members); ok {
			return x.Members
		}
	}
	return nil
}

func (x *Assignment) GetGive() *GiveSlots {
	if x != nil {
		if x, ok := x.Change.(*Assignment_Give); ok {
			return x.Give
		}
	}
	return nil
}

func (x *Assignment) GetLeader() *ShardLeader {
	if x != nil {
		return x.Leader
	}
	return nil
}

func (x *Assignment) GetIsForming() bool {
	if x != nil {
		return x.IsForming
	}
	return false
}

func (x *Assignment) GetRole() ReplicaRole {
	if x != nil {
		return x.Role
	}
	return ReplicaRole_REPLICA_ROLE_UNSPECIFIED
}

func (x *Assignment) GetStanding() uint64 {
	if x != nil && x.Standing != nil {
		return *x.Standing
	}
	return 0
}

type isAssignment_Change interface {
	isAssignment_Change()
}

type Assignment_Members struct {
	Members *ReplicaSet `protobuf:"bytes,6,opt,name=members,proto3,oneof"`
}

type Assignment_Give struct {
	Give *GiveSlots `protobuf:"bytes,7,opt,name=give,proto3,oneof"`
}

func (*Assignment_Members) isAssignment_Change() {}

func (*Assignment_Give) isAssignment_Change() {}

type ReplicaOrder struct {
	state protoimpl.MessageState `protogen:"open.v1"`
	// Types that are valid to be assigned to Kind:
	//
	//	*ReplicaOrder_Host
	//	*ReplicaOrder_Delete
	Kind          isReplicaOrder_Kind `protobuf_oneof:"kind"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ReplicaOrder) Reset() {
	*x = ReplicaOrder{}
	mi := &file_quorate_v1_replica_proto_msgTypes[7]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ReplicaOrder) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ReplicaOrder) ProtoMessage() {}

func (x *ReplicaOrder) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_replica_proto_msgTypes[7]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ReplicaOrder.ProtoReflect.Descriptor instead.
func (*ReplicaOrder) Descriptor() ([]byte, []int) {
	return file_quorate_v1_replica_proto_rawDescGZIP(), []int{7}
}

func (x *ReplicaOrder) GetKind() isReplicaOrder_Kind {
	if x != nil {
		return x.Kind
	}
	return nil
}

func (x *ReplicaOrder) GetHost() *Assignment {
	if x != nil {
		if x, ok := x.Kind.(*ReplicaOrder_Host); ok {
			return x.Host
		}
	}
	return nil
}

func (x *ReplicaOrder) GetDelete() *ShardKey {
	if x != nil {
		if x, ok := x.Kind.(*ReplicaOrder_Delete); ok {
			return x.Delete
		}
	}
	return nil
}

type isReplicaOrder_Kind interface {
	isReplicaOrder_Kind()
}

type ReplicaOrder_Host struct {
	Host *Assignment `protobuf:"bytes,1,opt,name=host,proto3,oneof"`
}

type ReplicaOrder_Delete struct {
	Delete *ShardKey `protobuf:"bytes,2,opt,name=delete,proto3,oneof"`
}

func (*ReplicaOrder_Host) isReplicaOrder_Kind() {}

func (*ReplicaOrder_Delete) isReplicaOrder_Kind() {}

type ReplicaDirective struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	Seq           uint64                 `protobuf:"varint,1,opt,name=seq,proto3" json:"seq,omitempty"`
	Order         *ReplicaOrder          `protobuf:"bytes,2,opt,name=order,proto3" json:"order,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ReplicaDirective) Reset() {
	*x = ReplicaDirective{}
	mi := &file_quorate_v1_replica_proto_msgTypes[8]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ReplicaDirective) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ReplicaDirective) ProtoMessage() {}

func (x *ReplicaDirective) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_replica_proto_msgTypes[8]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ReplicaDirective.ProtoReflect.Descriptor instead.
func (*ReplicaDirective) Descriptor() ([]byte, []int) {
	return file_quorate_v1_replica_proto_rawDescGZIP(), []int{8}
}

func (x *ReplicaDirective) GetSeq() uint64 {
	if x != nil {
		return x.Seq
	}
	return 0
}

func (x *ReplicaDirective) GetOrder() *ReplicaOrder {
	if x != nil {
		return x.Order
	}
	return nil
}

type ReplicaReport struct {
	state protoimpl.MessageState `protogen:"open.v1"`
	// Types that are valid to be assigned to Kind:
	//
	//	*ReplicaReport_Stand
	//	*ReplicaReport_Progress
	//	*ReplicaReport_Answer
	//	*ReplicaReport_Confirm
	//	*ReplicaReport_Deleted
	//	*ReplicaReport_Lag
	Kind          isReplicaReport_Kind `protobuf_oneof:"kind"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ReplicaReport) Reset() {
	*x = ReplicaReport{}
	mi := &file_quorate_v1_replica_proto_msgTypes[9]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ReplicaReport) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ReplicaReport) ProtoMessage() {}

func (x *ReplicaReport) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_replica_proto_msgTypes[9]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ReplicaReport.ProtoReflect.Descriptor instead.
func (*ReplicaReport) Descriptor() ([]byte, []int) {
	return file_quorate_v1_replica_proto_rawDescGZIP(), []int{9}
}

func (x *ReplicaReport) GetKind() isReplicaReport_Kind {
	if x != nil {
		return x.Kind
	}
	return nil
}

func (x *ReplicaReport) GetStand() *StandReport {
	if x != nil {
		if x, ok := x.Kind.(*ReplicaReport_Stand); ok {
			return x.Stand
		}
	}
	return nil
}

func (x *ReplicaReport) GetProgress() *ProgressReport {
	if x != nil {
		if x, ok := x.Kind.(*ReplicaReport_Progress); ok {
			return x.Progress
		}
	}
	return nil
}

func (x *ReplicaReport) GetAnswer() *AnswerReport {
	if x != nil {
		if x, ok := x.Kind.(*ReplicaReport_Answer); ok {
			return x.Answer
		}
	}
	return nil
}

func (x *ReplicaReport) GetConfirm() *ConfirmReport {
	if x != nil {
		if x, ok := x.Kind.(*ReplicaReport_Confirm); ok {
			return x.Confirm
		}
	}
	return nil
}

func (x *ReplicaReport) GetDeleted() *ShardKey {
	if x != nil {
		if x, ok := x.Kind.(*ReplicaReport_Deleted); ok {
			return x.Deleted
		}
	}
	return nil
}

func (x *ReplicaReport) GetLag() *LagReport {
	if x != nil {
		if x, ok := x.Kind.(*ReplicaReport_Lag); ok {
			return x.Lag
		}
	}
	return nil
}

type isReplicaReport_Kind interface {
	isReplicaReport_Kind()
}

type ReplicaReport_Stand struct {
	Stand *StandReport `protobuf:"bytes,1,opt,name=stand,proto3,oneof"`
}

type ReplicaReport_Progress struct {
	Progress *ProgressReport `protobuf:"bytes,2,opt,name=progress,proto3,oneof"`
}

type ReplicaReport_Answer struct {
	Answer *AnswerReport `protobuf:"bytes,3,opt,name=answer,proto3,oneof"`
}

type ReplicaReport_Confirm struct {
	Confirm *ConfirmReport `protobuf:"bytes,4,opt,name=confirm,proto3,oneof"`
}

type ReplicaReport_Deleted struct {
	Deleted *ShardKey `protobuf:"bytes,5,opt,name=deleted,proto3,oneof"`
}

type ReplicaReport_Lag struct {
	Lag *LagReport `protobuf:"bytes,6,opt,name=lag,proto3,oneof"`
}

func (*ReplicaReport_Stand) isReplicaReport_Kind() {}

func (*ReplicaReport_Progress) isReplicaReport_Kind() {}

func (*ReplicaReport_Answer) isReplicaReport_Kind() {}

func (*ReplicaReport_Confirm) isReplicaReport_Kind() {}

func (*ReplicaReport_Deleted) isReplicaReport_Kind() {}

func (*ReplicaReport_Lag) isReplicaReport_Kind() {}

// The node has this copy, however empty, and contends with it.
type StandReport struct {
	state    protoimpl.MessageState `protogen:"open.v1"`
	Shard    *ShardKey              `protobuf:"bytes,1,opt,name=shard,proto3" json:"shard,omitempty"`
	Data     uint64                 `protobuf:"fixed64,2,opt,name=data,proto3" json:"data,omitempty"`
	Priority int32                  `protobuf:"zigzag32,3,opt,name=priority,proto3" json:"priority,omitempty"`
	// Its `endpoints` are the addresses in assignments and routes.
	Configuration *ProposedConfiguration `protobuf:"bytes,4,opt,name=configuration,proto3" json:"configuration,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *StandReport) Reset() {
	*x = StandReport{}
	mi := &file_quorate_v1_replica_proto_msgTypes[10]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *StandReport) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*StandReport) ProtoMessage() {}

func (x *StandReport) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_replica_proto_msgTypes[10]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use StandReport.ProtoReflect.Descriptor instead.
func (*StandReport) Descriptor() ([]byte, []int) {
	return file_quorate_v1_replica_proto_rawDescGZIP(), []int{10}
}

func (x *StandReport) GetShard() *ShardKey {
	if x != nil {
		return x.Shard
	}
	return nil
}

func (x *StandReport) GetData() uint64 {
	if x != nil {
		return x.Data
	}
	return 0
}

func (x *StandReport) GetPriority() int32 {
	if x != nil {
		return x.Priority
	}
	return 0
}

func (x *StandReport) GetConfiguration() *ProposedConfiguration {
	if x != nil {
		return x.Configuration
	}
	return nil
}

type ProgressReport struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	Shard         *ShardKey              `protobuf:"bytes,1,opt,name=shard,proto3" json:"shard,omitempty"`
	Data          uint64                 `protobuf:"fixed64,2,opt,name=data,proto3" json:"data,omitempty"`
	IsLoaded      bool                   `protobuf:"varint,3,opt,name=is_loaded,json=isLoaded,proto3" json:"is_loaded,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ProgressReport) Reset() {
	*x = ProgressReport{}
	mi := &file_quorate_v1_replica_proto_msgTypes[11]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ProgressReport) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ProgressReport) ProtoMessage() {}

func (x *ProgressReport) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_replica_proto_msgTypes[11]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ProgressReport.ProtoReflect.Descriptor instead.
func (*ProgressReport) Descriptor() ([]byte, []int) {
	return file_quorate_v1_replica_proto_rawDescGZIP(), []int{11}
}

func (x *ProgressReport) GetShard() *ShardKey {
	if x != nil {
		return x.Shard
	}
	return nil
}

func (x *ProgressReport) GetData() uint64 {
	if x != nil {
		return x.Data
	}
	return 0
}

func (x *ProgressReport) GetIsLoaded() bool {
	if x != nil {
		return x.IsLoaded
	}
	return false
}

// Answers a poll. Any group with the freshest policy takes it too, with `data` and `confirmed` at
// 0.
type AnswerReport struct {
	state    protoimpl.MessageState `protogen:"open.v1"`
	Tenure   *TenureId              `protobuf:"bytes,1,opt,name=tenure,proto3" json:"tenure,omitempty"`
	Position *DataPosition          `protobuf:"bytes,2,opt,name=position,proto3" json:"position,omitempty"`
	Data     uint64                 `protobuf:"fixed64,3,opt,name=data,proto3" json:"data,omitempty"`
	// The highest version that this copy stored under rules 14 and 15.
	Confirmed uint64 `protobuf:"varint,4,opt,name=confirmed,proto3" json:"confirmed,omitempty"`
	// Set it only if `data` changes whenever the copy may have lost writes, even by an older disk.
	// Then the last leader's answer is enough in a new session too.
	DetectsLoss   bool `protobuf:"varint,5,opt,name=detects_loss,json=detectsLoss,proto3" json:"detects_loss,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *AnswerReport) Reset() {
	*x = AnswerReport{}
	mi := &file_quorate_v1_replica_proto_msgTypes[12]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *AnswerReport) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*AnswerReport) ProtoMessage() {}

func (x *AnswerReport) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_replica_proto_msgTypes[12]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use AnswerReport.ProtoReflect.Descriptor instead.
func (*AnswerReport) Descriptor() ([]byte, []int) {
	return file_quorate_v1_replica_proto_rawDescGZIP(), []int{12}
}

func (x *AnswerReport) GetTenure() *TenureId {
	if x != nil {
		return x.Tenure
	}
	return nil
}

func (x *AnswerReport) GetPosition() *DataPosition {
	if x != nil {
		return x.Position
	}
	return nil
}

func (x *AnswerReport) GetData() uint64 {
	if x != nil {
		return x.Data
	}
	return 0
}

func (x *AnswerReport) GetConfirmed() uint64 {
	if x != nil {
		return x.Confirmed
	}
	return 0
}

func (x *AnswerReport) GetDetectsLoss() bool {
	if x != nil {
		return x.DetectsLoss
	}
	return false
}

type ConfirmReport struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	Shard         *ShardKey              `protobuf:"bytes,1,opt,name=shard,proto3" json:"shard,omitempty"`
	Version       uint64                 `protobuf:"varint,2,opt,name=version,proto3" json:"version,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ConfirmReport) Reset() {
	*x = ConfirmReport{}
	mi := &file_quorate_v1_replica_proto_msgTypes[13]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ConfirmReport) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ConfirmReport) ProtoMessage() {}

func (x *ConfirmReport) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_replica_proto_msgTypes[13]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ConfirmReport.ProtoReflect.Descriptor instead.
func (*ConfirmReport) Descriptor() ([]byte, []int) {
	return file_quorate_v1_replica_proto_rawDescGZIP(), []int{13}
}

func (x *ConfirmReport) GetShard() *ShardKey {
	if x != nil {
		return x.Shard
	}
	return nil
}

func (x *ConfirmReport) GetVersion() uint64 {
	if x != nil {
		return x.Version
	}
	return 0
}

// Replaces all that the leader has said about its followers in this tenure.
type LagReport struct {
	state protoimpl.MessageState `protogen:"open.v1"`
	Shard *ShardKey              `protobuf:"bytes,1,opt,name=shard,proto3" json:"shard,omitempty"`
	// The leader's token.
	Token uint64 `protobuf:"varint,2,opt,name=token,proto3" json:"token,omitempty"`
	// Rises from 1 within a tenure. A report whose number is not the highest so far does nothing.
	Seq uint64 `protobuf:"varint,3,opt,name=seq,proto3" json:"seq,omitempty"`
	// The members that lag.
	Nodes         []string `protobuf:"bytes,4,rep,name=nodes,proto3" json:"nodes,omitempty"`
	IsCutOff      bool     `protobuf:"varint,5,opt,name=is_cut_off,json=isCutOff,proto3" json:"is_cut_off,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *LagReport) Reset() {
	*x = LagReport{}
	mi := &file_quorate_v1_replica_proto_msgTypes[14]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *LagReport) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*LagReport) ProtoMessage() {}

func (x *LagReport) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_replica_proto_msgTypes[14]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use LagReport.ProtoReflect.Descriptor instead.
func (*LagReport) Descriptor() ([]byte, []int) {
	return file_quorate_v1_replica_proto_rawDescGZIP(), []int{14}
}

func (x *LagReport) GetShard() *ShardKey {
	if x != nil {
		return x.Shard
	}
	return nil
}

func (x *LagReport) GetToken() uint64 {
	if x != nil {
		return x.Token
	}
	return 0
}

func (x *LagReport) GetSeq() uint64 {
	if x != nil {
		return x.Seq
	}
	return 0
}

func (x *LagReport) GetNodes() []string {
	if x != nil {
		return x.Nodes
	}
	return nil
}

func (x *LagReport) GetIsCutOff() bool {
	if x != nil {
		return x.IsCutOff
	}
	return false
}

type RouteReplica struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	Node          string                 `protobuf:"bytes,1,opt,name=node,proto3" json:"node,omitempty"`
	Endpoints     []string               `protobuf:"bytes,2,rep,name=endpoints,proto3" json:"endpoints,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *RouteReplica) Reset() {
	*x = RouteReplica{}
	mi := &file_quorate_v1_replica_proto_msgTypes[15]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *RouteReplica) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*RouteReplica) ProtoMessage() {}

func (x *RouteReplica) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_replica_proto_msgTypes[15]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use RouteReplica.ProtoReflect.Descriptor instead.
func (*RouteReplica) Descriptor() ([]byte, []int) {
	return file_quorate_v1_replica_proto_rawDescGZIP(), []int{15}
}

func (x *RouteReplica) GetNode() string {
	if x != nil {
		return x.Node
	}
	return ""
}

func (x *RouteReplica) GetEndpoints() []string {
	if x != nil {
		return x.Endpoints
	}
	return nil
}

// Where the keys of some slots are served.
type Route struct {
	state protoimpl.MessageState `protogen:"open.v1"`
	Shard string                 `protobuf:"bytes,1,opt,name=shard,proto3" json:"shard,omitempty"`
	Slots *Slots                 `protobuf:"bytes,2,opt,name=slots,proto3" json:"slots,omitempty"`
	// 0 in a set without replica sets.
	Epoch  uint64       `protobuf:"varint,3,opt,name=epoch,proto3" json:"epoch,omitempty"`
	Leader *ShardLeader `protobuf:"bytes,4,opt,name=leader,proto3,oneof" json:"leader,omitempty"`
	// The nodes that have its data, including the leader, with their last known addresses.
	Replicas      []*RouteReplica `protobuf:"bytes,5,rep,name=replicas,proto3" json:"replicas,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *Route) Reset() {
	*x = Route{}
	mi := &file_quorate_v1_replica_proto_msgTypes[16]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *Route) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*Route) ProtoMessage() {}

func (x *Route) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_replica_proto_msgTypes[16]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use Route.ProtoReflect.Descriptor instead.
func (*Route) Descriptor() ([]byte, []int) {
	return file_quorate_v1_replica_proto_rawDescGZIP(), []int{16}
}

func (x *Route) GetShard() string {
	if x != nil {
		return x.Shard
	}
	return ""
}

func (x *Route) GetSlots() *Slots {
	if x != nil {
		return x.Slots
	}
	return nil
}

func (x *Route) GetEpoch() uint64 {
	if x != nil {
		return x.Epoch
	}
	return 0
}

func (x *Route) GetLeader() *ShardLeader {
	if x != nil {
		return x.Leader
	}
	return nil
}

func (x *Route) GetReplicas() []*RouteReplica {
	if x != nil {
		return x.Replicas
	}
	return nil
}

// A part of an update. Collect parts up to the one that `is_last`, then apply them together: each
// route replaces all that overlap its slots. The first update of a stream covers all slots. An
// update without routes comes every five seconds.
type RouteUpdate struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	Revision      uint64                 `protobuf:"varint,1,opt,name=revision,proto3" json:"revision,omitempty"`
	Routes        []*Route               `protobuf:"bytes,2,rep,name=routes,proto3" json:"routes,omitempty"`
	IsLast        bool                   `protobuf:"varint,3,opt,name=is_last,json=isLast,proto3" json:"is_last,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *RouteUpdate) Reset() {
	*x = RouteUpdate{}
	mi := &file_quorate_v1_replica_proto_msgTypes[17]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *RouteUpdate) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*RouteUpdate) ProtoMessage() {}

func (x *RouteUpdate) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_replica_proto_msgTypes[17]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use RouteUpdate.ProtoReflect.Descriptor instead.
func (*RouteUpdate) Descriptor() ([]byte, []int) {
	return file_quorate_v1_replica_proto_rawDescGZIP(), []int{17}
}

func (x *RouteUpdate) GetRevision() uint64 {
	if x != nil {
		return x.Revision
	}
	return 0
}

func (x *RouteUpdate) GetRoutes() []*Route {
	if x != nil {
		return x.Routes
	}
	return nil
}

func (x *RouteUpdate) GetIsLast() bool {
	if x != nil {
		return x.IsLast
	}
	return false
}

// A group that stays without a leader unless missing data returns, or its loss is accepted.
type BlockedGroup struct {
	state protoimpl.MessageState `protogen:"open.v1"`
	Group string                 `protobuf:"bytes,1,opt,name=group,proto3" json:"group,omitempty"`
	// For people.
	Reason string `protobuf:"bytes,2,opt,name=reason,proto3" json:"reason,omitempty"`
	// The node that would lead, and its position; empty if none can.
	Survivor      string        `protobuf:"bytes,3,opt,name=survivor,proto3" json:"survivor,omitempty"`
	Position      *DataPosition `protobuf:"bytes,4,opt,name=position,proto3" json:"position,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *BlockedGroup) Reset() {
	*x = BlockedGroup{}
	mi := &file_quorate_v1_replica_proto_msgTypes[18]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *BlockedGroup) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*BlockedGroup) ProtoMessage() {}

func (x *BlockedGroup) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_replica_proto_msgTypes[18]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use BlockedGroup.ProtoReflect.Descriptor instead.
func (*BlockedGroup) Descriptor() ([]byte, []int) {
	return file_quorate_v1_replica_proto_rawDescGZIP(), []int{18}
}

func (x *BlockedGroup) GetGroup() string {
	if x != nil {
		return x.Group
	}
	return ""
}

func (x *BlockedGroup) GetReason() string {
	if x != nil {
		return x.Reason
	}
	return ""
}

func (x *BlockedGroup) GetSurvivor() string {
	if x != nil {
		return x.Survivor
	}
	return ""
}

func (x *BlockedGroup) GetPosition() *DataPosition {
	if x != nil {
		return x.Position
	}
	return nil
}

type SetHealth struct {
	state           protoimpl.MessageState `protogen:"open.v1"`
	Set             string                 `protobuf:"bytes,1,opt,name=set,proto3" json:"set,omitempty"`
	Leaderless      uint32                 `protobuf:"varint,2,opt,name=leaderless,proto3" json:"leaderless,omitempty"`
	UnderReplicated uint32                 `protobuf:"varint,3,opt,name=under_replicated,json=underReplicated,proto3" json:"under_replicated,omitempty"`
	Stuck           uint32                 `protobuf:"varint,4,opt,name=stuck,proto3" json:"stuck,omitempty"`
	unknownFields   protoimpl.UnknownFields
	sizeCache       protoimpl.SizeCache
}

func (x *SetHealth) Reset() {
	*x = SetHealth{}
	mi := &file_quorate_v1_replica_proto_msgTypes[19]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *SetHealth) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*SetHealth) ProtoMessage() {}

func (x *SetHealth) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_replica_proto_msgTypes[19]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use SetHealth.ProtoReflect.Descriptor instead.
func (*SetHealth) Descriptor() ([]byte, []int) {
	return file_quorate_v1_replica_proto_rawDescGZIP(), []int{19}
}

func (x *SetHealth) GetSet() string {
	if x != nil {
		return x.Set
	}
	return ""
}

func (x *SetHealth) GetLeaderless() uint32 {
	if x != nil {
		return x.Leaderless
	}
	return 0
}

func (x *SetHealth) GetUnderReplicated() uint32 {
	if x != nil {
		return x.UnderReplicated
	}
	return 0
}

func (x *SetHealth) GetStuck() uint32 {
	if x != nil {
		return x.Stuck
	}
	return 0
}

var File_quorate_v1_replica_proto protoreflect.FileDescriptor

const file_quorate_v1_replica_proto_rawDesc = "" +
	"\n" +
	"\x18quorate/v1/replica.proto\x12\n" +
	"quorate.v1\x1a\x16quorate/v1/shard.proto\x1a\x17quorate/v1/tenure.proto\".\n" +
	"\bShardKey\x12\x12\n" +
	"\x04name\x18\x01 \x01(\tR\x04name\x12\x0e\n" +
	"\x02id\x18\x02 \x01(\x06R\x02id\"<\n" +
	"\fDataPosition\x12\x14\n" +
	"\x05token\x18\x01 \x01(\x04R\x05token\x12\x16\n" +
	"\x06offset\x18\x02 \x01(\x04R\x06offset\"3\n" +
	"\tSetMember\x12\x12\n" +
	"\x04node\x18\x01 \x01(\tR\x04node\x12\x12\n" +
	"\x04data\x18\x02 \x01(\x06R\x04data\"Q\n" +
	"\n" +
	"ReplicaSet\x12/\n" +
	"\amembers\x18\x01 \x03(\v2\x15.quorate.v1.SetMemberR\amembers\x12\x12\n" +
	"\x04acks\x18\x02 \x01(\rR\x04acks\"p\n" +
	"\tGiveSlots\x12'\n" +
	"\x05slots\x18\x01 \x01(\v2\x11.quorate.v1.SlotsR\x05slots\x12$\n" +
	"\x02to\x18\x02 \x01(\v2\x14.quorate.v1.ShardKeyR\x02to\x12\x14\n" +
	"\x05token\x18\x03 \x01(\x04R\x05token\"U\n" +
	"\vShardLeader\x12\x12\n" +
	"\x04node\x18\x01 \x01(\tR\x04node\x12\x14\n" +
	"\x05token\x18\x02 \x01(\x04R\x05token\x12\x1c\n" +
	"\tendpoints\x18\x03 \x03(\tR\tendpoints\"\xe1\x03\n" +
	"\n" +
	"Assignment\x12*\n" +
	"\x05shard\x18\x01 \x01(\v2\x14.quorate.v1.ShardKeyR\x05shard\x12'\n" +
	"\x05slots\x18\x02 \x01(\v2\x11.quorate.v1.SlotsR\x05slots\x12\x14\n" +
	"\x05epoch\x18\x03 \x01(\x04R\x05epoch\x12\x18\n" +
	"\aversion\x18\x04 \x01(\x04R\aversion\x12(\n" +
	"\x03set\x18\x05 \x01(\v2\x16.quorate.v1.ReplicaSetR\x03set\x122\n" +
	"\amembers\x18\x06 \x01(\v2\x16.quorate.v1.ReplicaSetH\x00R\amembers\x12+\n" +
	"\x04give\x18\a \x01(\v2\x15.quorate.v1.GiveSlotsH\x00R\x04give\x124\n" +
	"\x06leader\x18\b \x01(\v2\x17.quorate.v1.ShardLeaderH\x01R\x06leader\x88\x01\x01\x12\x1d\n" +
	"\n" +
	"is_forming\x18\t \x01(\bR\tisForming\x12+\n" +
	"\x04role\x18\n" +
	" \x01(\x0e2\x17.quorate.v1.ReplicaRoleR\x04role\x12\x1f\n" +
	"\bstanding\x18\v \x01(\x06H\x02R\bstanding\x88\x01\x01B\b\n" +
	"\x06changeB\t\n" +
	"\a_leaderB\v\n" +
	"\t_standing\"t\n" +
	"\fReplicaOrder\x12,\n" +
	"\x04host\x18\x01 \x01(\v2\x16.quorate.v1.AssignmentH\x00R\x04host\x12.\n" +
	"\x06delete\x18\x02 \x01(\v2\x14.quorate.v1.ShardKeyH\x00R\x06deleteB\x06\n" +
	"\x04kind\"T\n" +
	"\x10ReplicaDirective\x12\x10\n" +
	"\x03seq\x18\x01 \x01(\x04R\x03seq\x12.\n" +
	"\x05order\x18\x02 \x01(\v2\x18.quorate.v1.ReplicaOrderR\x05order\"\xca\x02\n" +
	"\rReplicaReport\x12/\n" +
	"\x05stand\x18\x01 \x01(\v2\x17.quorate.v1.StandReportH\x00R\x05stand\x128\n" +
	"\bprogress\x18\x02 \x01(\v2\x1a.quorate.v1.ProgressReportH\x00R\bprogress\x122\n" +
	"\x06answer\x18\x03 \x01(\v2\x18.quorate.v1.AnswerReportH\x00R\x06answer\x125\n" +
	"\aconfirm\x18\x04 \x01(\v2\x19.quorate.v1.ConfirmReportH\x00R\aconfirm\x120\n" +
	"\adeleted\x18\x05 \x01(\v2\x14.quorate.v1.ShardKeyH\x00R\adeleted\x12)\n" +
	"\x03lag\x18\x06 \x01(\v2\x15.quorate.v1.LagReportH\x00R\x03lagB\x06\n" +
	"\x04kind\"\xb2\x01\n" +
	"\vStandReport\x12*\n" +
	"\x05shard\x18\x01 \x01(\v2\x14.quorate.v1.ShardKeyR\x05shard\x12\x12\n" +
	"\x04data\x18\x02 \x01(\x06R\x04data\x12\x1a\n" +
	"\bpriority\x18\x03 \x01(\x11R\bpriority\x12G\n" +
	"\rconfiguration\x18\x04 \x01(\v2!.quorate.v1.ProposedConfigurationR\rconfiguration\"m\n" +
	"\x0eProgressReport\x12*\n" +
	"\x05shard\x18\x01 \x01(\v2\x14.quorate.v1.ShardKeyR\x05shard\x12\x12\n" +
	"\x04data\x18\x02 \x01(\x06R\x04data\x12\x1b\n" +
	"\tis_loaded\x18\x03 \x01(\bR\bisLoaded\"\xc7\x01\n" +
	"\fAnswerReport\x12,\n" +
	"\x06tenure\x18\x01 \x01(\v2\x14.quorate.v1.TenureIdR\x06tenure\x124\n" +
	"\bposition\x18\x02 \x01(\v2\x18.quorate.v1.DataPositionR\bposition\x12\x12\n" +
	"\x04data\x18\x03 \x01(\x06R\x04data\x12\x1c\n" +
	"\tconfirmed\x18\x04 \x01(\x04R\tconfirmed\x12!\n" +
	"\fdetects_loss\x18\x05 \x01(\bR\vdetectsLoss\"U\n" +
	"\rConfirmReport\x12*\n" +
	"\x05shard\x18\x01 \x01(\v2\x14.quorate.v1.ShardKeyR\x05shard\x12\x18\n" +
	"\aversion\x18\x02 \x01(\x04R\aversion\"\x93\x01\n" +
	"\tLagReport\x12*\n" +
	"\x05shard\x18\x01 \x01(\v2\x14.quorate.v1.ShardKeyR\x05shard\x12\x14\n" +
	"\x05token\x18\x02 \x01(\x04R\x05token\x12\x10\n" +
	"\x03seq\x18\x03 \x01(\x04R\x03seq\x12\x14\n" +
	"\x05nodes\x18\x04 \x03(\tR\x05nodes\x12\x1c\n" +
	"\n" +
	"is_cut_off\x18\x05 \x01(\bR\bisCutOff\"@\n" +
	"\fRouteReplica\x12\x12\n" +
	"\x04node\x18\x01 \x01(\tR\x04node\x12\x1c\n" +
	"\tendpoints\x18\x02 \x03(\tR\tendpoints\"\xd3\x01\n" +
	"\x05Route\x12\x14\n" +
	"\x05shard\x18\x01 \x01(\tR\x05shard\x12'\n" +
	"\x05slots\x18\x02 \x01(\v2\x11.quorate.v1.SlotsR\x05slots\x12\x14\n" +
	"\x05epoch\x18\x03 \x01(\x04R\x05epoch\x124\n" +
	"\x06leader\x18\x04 \x01(\v2\x17.quorate.v1.ShardLeaderH\x00R\x06leader\x88\x01\x01\x124\n" +
	"\breplicas\x18\x05 \x03(\v2\x18.quorate.v1.RouteReplicaR\breplicasB\t\n" +
	"\a_leader\"m\n" +
	"\vRouteUpdate\x12\x1a\n" +
	"\brevision\x18\x01 \x01(\x04R\brevision\x12)\n" +
	"\x06routes\x18\x02 \x03(\v2\x11.quorate.v1.RouteR\x06routes\x12\x17\n" +
	"\ais_last\x18\x03 \x01(\bR\x06isLast\"\x8e\x01\n" +
	"\fBlockedGroup\x12\x14\n" +
	"\x05group\x18\x01 \x01(\tR\x05group\x12\x16\n" +
	"\x06reason\x18\x02 \x01(\tR\x06reason\x12\x1a\n" +
	"\bsurvivor\x18\x03 \x01(\tR\bsurvivor\x124\n" +
	"\bposition\x18\x04 \x01(\v2\x18.quorate.v1.DataPositionR\bposition\"~\n" +
	"\tSetHealth\x12\x10\n" +
	"\x03set\x18\x01 \x01(\tR\x03set\x12\x1e\n" +
	"\n" +
	"leaderless\x18\x02 \x01(\rR\n" +
	"leaderless\x12)\n" +
	"\x10under_replicated\x18\x03 \x01(\rR\x0funderReplicated\x12\x14\n" +
	"\x05stuck\x18\x04 \x01(\rR\x05stuck*{\n" +
	"\vReplicaRole\x12\x1c\n" +
	"\x18REPLICA_ROLE_UNSPECIFIED\x10\x00\x12\x18\n" +
	"\x14REPLICA_ROLE_WAITING\x10\x01\x12\x18\n" +
	"\x14REPLICA_ROLE_LOADING\x10\x02\x12\x1a\n" +
	"\x16REPLICA_ROLE_FOLLOWING\x10\x03B>\n" +
	"\x0edev.quorate.v1B\fReplicaProtoP\x01Z\x1cquorate.dev/sdk/go/quoratev1b\x06proto3"

var (
	file_quorate_v1_replica_proto_rawDescOnce sync.Once
	file_quorate_v1_replica_proto_rawDescData []byte
)

func file_quorate_v1_replica_proto_rawDescGZIP() []byte {
	file_quorate_v1_replica_proto_rawDescOnce.Do(func() {
		file_quorate_v1_replica_proto_rawDescData = protoimpl.X.CompressGZIP(unsafe.Slice(unsafe.StringData(file_quorate_v1_replica_proto_rawDesc), len(file_quorate_v1_replica_proto_rawDesc)))
	})
	return file_quorate_v1_replica_proto_rawDescData
}

var file_quorate_v1_replica_proto_enumTypes = make([]protoimpl.EnumInfo, 1)
var file_quorate_v1_replica_proto_msgTypes = make([]protoimpl.MessageInfo, 20)
var file_quorate_v1_replica_proto_goTypes = []any{
	(ReplicaRole)(0),              // 0: quorate.v1.ReplicaRole
	(*ShardKey)(nil),              // 1: quorate.v1.ShardKey
	(*DataPosition)(nil),          // 2: quorate.v1.DataPosition
	(*SetMember)(nil),             // 3: quorate.v1.SetMember
	(*ReplicaSet)(nil),            // 4: quorate.v1.ReplicaSet
	(*GiveSlots)(nil),             // 5: quorate.v1.GiveSlots
	(*ShardLeader)(nil),           // 6: quorate.v1.ShardLeader
	(*Assignment)(nil),            // 7: quorate.v1.Assignment
	(*ReplicaOrder)(nil),          // 8: quorate.v1.ReplicaOrder
	(*ReplicaDirective)(nil),      // 9: quorate.v1.ReplicaDirective
	(*ReplicaReport)(nil),         // 10: quorate.v1.ReplicaReport
	(*StandReport)(nil),           // 11: quorate.v1.StandReport
	(*ProgressReport)(nil),        // 12: quorate.v1.ProgressReport
	(*AnswerReport)(nil),          // 13: quorate.v1.AnswerReport
	(*ConfirmReport)(nil),         // 14: quorate.v1.ConfirmReport
	(*LagReport)(nil),             // 15: quorate.v1.LagReport
	(*RouteReplica)(nil),          // 16: quorate.v1.RouteReplica
	(*Route)(nil),                 // 17: quorate.v1.Route
	(*RouteUpdate)(nil),           // 18: quorate.v1.RouteUpdate
	(*BlockedGroup)(nil),          // 19: quorate.v1.BlockedGroup
	(*SetHealth)(nil),             // 20: quorate.v1.SetHealth
	(*Slots)(nil),                 // 21: quorate.v1.Slots
	(*ProposedConfiguration)(nil), // 22: quorate.v1.ProposedConfiguration
	(*TenureId)(nil),              // 23: quorate.v1.TenureId
}
var file_quorate_v1_replica_proto_depIdxs = []int32{
	3,  // 0: quorate.v1.ReplicaSet.members:type_name -> quorate.v1.SetMember
	21, // 1: quorate.v1.GiveSlots.slots:type_name -> quorate.v1.Slots
	1,  // 2: quorate.v1.GiveSlots.to:type_name -> quorate.v1.ShardKey
	1,  // 3: quorate.v1.Assignment.shard:type_name -> quorate.v1.ShardKey
	21, // 4: quorate.v1.Assignment.slots:type_name -> quorate.v1.Slots
	4,  // 5: quorate.v1.Assignment.set:type_name -> quorate.v1.ReplicaSet
	4,  // 6: quorate.v1.Assignment.members:type_name -> quorate.v1.ReplicaSet
	5,  // 7: quorate.v1.Assignment.give:type_name -> quorate.v1.GiveSlots
	6,  // 8: quorate.v1.Assignment.leader:type_name -> quorate.v1.ShardLeader
	0,  // 9: quorate.v1.Assignment.role:type_name -> quorate.v1.ReplicaRole
	7,  // 10: quorate.v1.ReplicaOrder.host:type_name -> quorate.v1.Assignment
	1,  // 11: quorate.v1.ReplicaOrder.delete:type_name -> quorate.v1.ShardKey
	8,  // 12: quorate.v1.ReplicaDirective.order:type_name -> quorate.v1.ReplicaOrder
	11, // 13: quorate.v1.ReplicaReport.stand:type_name -> quorate.v1.StandReport
	12, // 14: quorate.v1.ReplicaReport.progress:type_name -> quorate.v1.ProgressReport
	13, // 15: quorate.v1.ReplicaReport.answer:type_name -> quorate.v1.AnswerReport
	14, // 16: quorate.v1.ReplicaReport.confirm:type_name -> quorate.v1.ConfirmReport
	1,  // 17: quorate.v1.ReplicaReport.deleted:type_name -> quorate.v1.ShardKey
	15, // 18: quorate.v1.ReplicaReport.lag:type_name -> quorate.v1.LagReport
	1,  // 19: quorate.v1.StandReport.shard:type_name -> quorate.v1.ShardKey
	22, // 20: quorate.v1.StandReport.configuration:type_name -> quorate.v1.ProposedConfiguration
	1,  // 21: quorate.v1.ProgressReport.shard:type_name -> quorate.v1.ShardKey
	23, // 22: quorate.v1.AnswerReport.tenure:type_name -> quorate.v1.TenureId
	2,  // 23: quorate.v1.AnswerReport.position:type_name -> quorate.v1.DataPosition
	1,  // 24: quorate.v1.ConfirmReport.shard:type_name -> quorate.v1.ShardKey
	1,  // 25: quorate.v1.LagReport.shard:type_name -> quorate.v1.ShardKey
	21, // 26: quorate.v1.Route.slots:type_name -> quorate.v1.Slots
	6,  // 27: quorate.v1.Route.leader:type_name -> quorate.v1.ShardLeader
	16, // 28: quorate.v1.Route.replicas:type_name -> quorate.v1.RouteReplica
	17, // 29: quorate.v1.RouteUpdate.routes:type_name -> quorate.v1.Route
	2,  // 30: quorate.v1.BlockedGroup.position:type_name -> quorate.v1.DataPosition
	31, // [31:31] is the sub-list for method output_type
	31, // [31:31] is the sub-list for method input_type
	31, // [31:31] is the sub-list for extension type_name
	31, // [31:31] is the sub-list for extension extendee
	0,  // [0:31] is the sub-list for field type_name
}

func init() { file_quorate_v1_replica_proto_init() }
func file_quorate_v1_replica_proto_init() {
	if File_quorate_v1_replica_proto != nil {
		return
	}
	file_quorate_v1_shard_proto_init()
	file_quorate_v1_tenure_proto_init()
	file_quorate_v1_replica_proto_msgTypes[6].OneofWrappers = []any{
		(*Assignment_Members)(nil),
		(*Assignment_Give)(nil),
	}
	file_quorate_v1_replica_proto_msgTypes[7].OneofWrappers = []any{
		(*ReplicaOrder_Host)(nil),
		(*ReplicaOrder_Delete)(nil),
	}
	file_quorate_v1_replica_proto_msgTypes[9].OneofWrappers = []any{
		(*ReplicaReport_Stand)(nil),
		(*ReplicaReport_Progress)(nil),
		(*ReplicaReport_Answer)(nil),
		(*ReplicaReport_Confirm)(nil),
		(*ReplicaReport_Deleted)(nil),
		(*ReplicaReport_Lag)(nil),
	}
	file_quorate_v1_replica_proto_msgTypes[16].OneofWrappers = []any{}
	type x struct{}
	out := protoimpl.TypeBuilder{
		File: protoimpl.DescBuilder{
			GoPackagePath: reflect.TypeOf(x{}).PkgPath(),
			RawDescriptor: unsafe.Slice(unsafe.StringData(file_quorate_v1_replica_proto_rawDesc), len(file_quorate_v1_replica_proto_rawDesc)),
			NumEnums:      1,
			NumMessages:   20,
			NumExtensions: 0,
			NumServices:   0,
		},
		GoTypes:           file_quorate_v1_replica_proto_goTypes,
		DependencyIndexes: file_quorate_v1_replica_proto_depIdxs,
		EnumInfos:         file_quorate_v1_replica_proto_enumTypes,
		MessageInfos:      file_quorate_v1_replica_proto_msgTypes,
	}.Build()
	File_quorate_v1_replica_proto = out.File
	file_quorate_v1_replica_proto_goTypes = nil
	file_quorate_v1_replica_proto_depIdxs = nil
}
