// The stream of one session: keep-alives and reports go up, directives and answers come down.
//
// # Writing a client
//
// `sdk/vectors` has recorded inputs and outputs of rules 2 to 7, for a client's tests. Errors,
// logging in and the cluster's identity are in service.proto.
//
// 1. Open the stream at any server, and send `Open` or `Resume` first. The server answers with
//    `Opened`, then one `Standing`.
// 2. Send a `KeepAlive` right after `Opened`, and then every third of the TTL, but at least every
//    4 s: after 5 s of silence, a keep-alive costs the servers a commit. Its number rises by one
//    across all streams of the session, and `KeptAlive` repeats it. Count the TTL from the moment
//    when you *sent* that keep-alive, never from the arrival of the answer. Use a clock that keeps
//    running while the machine sleeps (CLOCK_BOOTTIME), and subtract the highest drift bound that
//    an `Opened` has named: valid_until = sent + ttl * (1 - drift_ppm / 1,000,000). `Opened` itself
//    does not set `valid_until`.
// 3. `KeptAlive.directive_seq` is the newest directive of the session. Hold the answer until you
//    have processed every directive up to it, and only then extend `valid_until`.
// 4. Act as leader only while the tenure's last directive made it active or draining, and now <
//    valid_until. Check this before each action. After valid_until, stop acting. If a later answer
//    extends it, continue under the same tenure and token.
// 5. Stop acting as leader before you send a `released` report, and never act under that tenure
//    again.
// 6. After `SessionGone`, all tenures are lost for good. Open a new session.
// 7. If the stream ends or breaks, open it at another server at once, and send `Resume` with the
//    newest directive that you processed. The `Standing` that follows is the full state at its
//    `directive_seq`, and replaces yours, with one exception: a tenure that you stopped under rule
//    5 stays stopped, even if the list has it as active. Send its `released` report again. If the
//    `Standing` is older than what you processed, ignore it; the missing directives follow. Only
//    the process that opened a session may resume it. A new one does not know which tenures the
//    old one stopped, and the servers take a session as proof that its node has lost no data.
// 8. `Contend`, `Withdraw`, `Report`, `ReportFaulty`, `WithdrawReport` and `Close` have a
//    `request_seq`, which the session counts from 1. Send the next request only after the last one
//    was answered. Each takes effect once: after `RequestUnknown`, a lost stream, or a `Refused`
//    that names it, send the same request with the same `request_seq` until `RequestDone` answers
//    it.
//
// # Staying connected
//
// A client that breaks these rules is safe, but loses its groups when one server fails.
//
// 9. A frozen or cut-off server closes nothing. Treat the stream as broken once a keep-alive has
//    gone unanswered for a sixth of the TTL, or a third if the stream has answered none yet. Allow
//    at least 200 ms, and at least twice the usual round trip. Then drop the connection too: behind
//    a load balancer, a new one may reach another server. Keep other calls off that connection, so
//    that no keep-alive waits behind a large request.
// 10. Resume at several servers at once: trying them in turn would spend the TTL on timeouts. Ask
//    the next server first, and one more after every 100 ms, or 1/32 of the TTL up to 1 s if that
//    is longer. Keep the first stream that answers `Opened`, and cancel the others. Give a round a
//    third of the TTL, between 200 ms and 2 s. After a failed round, wait a random time, up to a
//    bound that doubles from 20 ms to 500 ms. Send `Open` to one server at a time, and allow it
//    3 s.
// 11. `Open` and `Resume` fail by `Refused`, by `SessionGone`, or by the stream's status:
//
//    | Error                                 | `Open`                       | `Resume`        |
//    |---------------------------------------|------------------------------|-----------------|
//    | to retry by service.proto; internal   | retry, same `request_id`     | retry           |
//    | unauthenticated                       | log in again, and retry      | the same        |
//    | `SessionGone`, unknown-session,       | retry, new `request_id`      | rule 6          |
//    | session-revoked                       |                              |                 |
//    | node-live                             | retry, new `request_id`      |                 |
//    | other-cluster from some servers       | retry, same `request_id`     | retry           |
//    | any other                             | give up                      | rule 6, give up |
//
//    `node-live` lasts until the node's previous session has expired. If it lasts much longer than
//    a TTL, another process has the name. Never give a session up because no server answers: it
//    outlives an outage of the servers. A `RequestDone` with `unknown-session` also means rule 6.
// 12. After `Resume`, compare the `session`, `cluster_id` and `node` of `Opened` with your own.
//    Another `session` or `cluster_id`: try another server. Another `node`: rule 6.
// 13. Remember the highest token that the client has seen. If a later session is `created` below
//    it, or is given a token below one that the group had before that session was opened, the
//    cluster was restored with an old epoch. Do not lead.
//
// A node that stores data also keeps the rules in replica.proto.

// Code generated by protoc-gen-go. DO NOT EDIT.
// versions:
// 	protoc-gen-go v1.36.12
// 	protoc        (unknown)
// source: quorate/v1/node.proto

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

// Messages from the node.
type NodeUp struct {
	state protoimpl.MessageState `protogen:"open.v1"`
	// Types that are valid to be assigned to Message:
	//
	//	*NodeUp_Open
	//	*NodeUp_Resume
	//	*NodeUp_KeepAlive
	//	*NodeUp_Contend
	//	*NodeUp_Withdraw
	//	*NodeUp_Report
	//	*NodeUp_Close
	//	*NodeUp_ReportFaulty
	//	*NodeUp_WithdrawReport
	Message       isNodeUp_Message `protobuf_oneof:"message"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *NodeUp) Reset() {
	*x = NodeUp{}
	mi := &file_quorate_v1_node_proto_msgTypes[0]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *NodeUp) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*NodeUp) ProtoMessage() {}

func (x *NodeUp) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_node_proto_msgTypes[0]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use NodeUp.ProtoReflect.Descriptor instead.
func (*NodeUp) Descriptor() ([]byte, []int) {
	return file_quorate_v1_node_proto_rawDescGZIP(), []int{0}
}

func (x *NodeUp) GetMessage() isNodeUp_Message {
	if x != nil {
		return x.Message
	}
	return nil
}

func (x *NodeUp) GetOpen() *Open {
	if x != nil {
		if x, ok := x.Message.(*NodeUp_Open); ok {
			return x.Open
		}
	}
	return nil
}

func (x *NodeUp) GetResume() *Resume {
	if x != nil {
		if x, ok := x.Message.(*NodeUp_Resume); ok {
			return x.Resume
		}
	}
	return nil
}

func (x *NodeUp) GetKeepAlive() *KeepAlive {
	if x != nil {
		if x, ok := x.Message.(*NodeUp_KeepAlive); ok {
			return x.KeepAlive
		}
	}
	return nil
}

func (x *NodeUp) GetContend() *Contend {
	if x != nil {
		if x, ok := x.Message.(*NodeUp_Contend); ok {
			return x.Contend
		}
	}
	return nil
}

func (x *NodeUp) GetWithdraw() *Withdraw {
	if x != nil {
		if x, ok := x.Message.(*NodeUp_Withdraw); ok {
			return x.Withdraw
		}
	}
	return nil
}

func (x *NodeUp) GetReport() *Reports {
	if x != nil {
		if x, ok := x.Message.(*NodeUp_Report); ok {
			return x.Report
		}
	}
	return nil
}

func (x *NodeUp) GetClose() *Close {
	if x != nil {
		if x, ok := x.Message.(*NodeUp_Close); ok {
			return x.Close
		}
	}
	return nil
}

func (x *NodeUp) GetReportFaulty() *ReportFaulty {
	if x != nil {
		if x, ok := x.Message.(*NodeUp_ReportFaulty); ok {
			return x.ReportFaulty
		}
	}
	return nil
}

func (x *NodeUp) GetWithdrawReport() *WithdrawReport {
	if x != nil {
		if x, ok := x.Message.(*NodeUp_WithdrawReport); ok {
			return x.WithdrawReport
		}
	}
	return nil
}

type isNodeUp_Message interface {
	isNodeUp_Message()
}

type NodeUp_Open struct {
	Open *Open `protobuf:"bytes,1,opt,name=open,proto3,oneof"`
}

type NodeUp_Resume struct {
	Resume *Resume `protobuf:"bytes,2,opt,name=resume,proto3,oneof"`
}

type NodeUp_KeepAlive struct {
	KeepAlive *KeepAlive `protobuf:"bytes,3,opt,name=keep_alive,json=keepAlive,proto3,oneof"`
}

type NodeUp_Contend struct {
	Contend *Contend `protobuf:"bytes,4,opt,name=contend,proto3,oneof"`
}

type NodeUp_Withdraw struct {
	Withdraw *Withdraw `protobuf:"bytes,5,opt,name=withdraw,proto3,oneof"`
}

type NodeUp_Report struct {
	Report *Reports `protobuf:"bytes,6,opt,name=report,proto3,oneof"`
}

type NodeUp_Close struct {
	Close *Close `protobuf:"bytes,7,opt,name=close,proto3,oneof"`
}

type NodeUp_ReportFaulty struct {
	ReportFaulty *ReportFaulty `protobuf:"bytes,8,opt,name=report_faulty,json=reportFaulty,proto3,oneof"`
}

type NodeUp_WithdrawReport struct {
	WithdrawReport *WithdrawReport `protobuf:"bytes,9,opt,name=withdraw_report,json=withdrawReport,proto3,oneof"`
}

func (*NodeUp_Open) isNodeUp_Message() {}

func (*NodeUp_Resume) isNodeUp_Message() {}

func (*NodeUp_KeepAlive) isNodeUp_Message() {}

func (*NodeUp_Contend) isNodeUp_Message() {}

func (*NodeUp_Withdraw) isNodeUp_Message() {}

func (*NodeUp_Report) isNodeUp_Message() {}

func (*NodeUp_Close) isNodeUp_Message() {}

func (*NodeUp_ReportFaulty) isNodeUp_Message() {}

func (*NodeUp_WithdrawReport) isNodeUp_Message() {}

// Opens a session.
type Open struct {
	state protoimpl.MessageState `protogen:"open.v1"`
	// 16 random bytes. Retries with the same id open only one session, whatever the server.
	RequestId []byte `protobuf:"bytes,1,opt,name=request_id,json=requestId,proto3" json:"request_id,omitempty"`
	// 100 ms to one day. See `Opened.ttl_ms_min_safe`.
	TtlMs uint64 `protobuf:"varint,2,opt,name=ttl_ms,json=ttlMs,proto3" json:"ttl_ms,omitempty"`
	// Absent for a session that does not contend.
	Node *NodeSpec `protobuf:"bytes,3,opt,name=node,proto3,oneof" json:"node,omitempty"`
	// The range of contract versions that the node speaks. The highest common one is used.
	ContractMin   uint32 `protobuf:"varint,4,opt,name=contract_min,json=contractMin,proto3" json:"contract_min,omitempty"`
	ContractMax   uint32 `protobuf:"varint,5,opt,name=contract_max,json=contractMax,proto3" json:"contract_max,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *Open) Reset() {
	*x = Open{}
	mi := &file_quorate_v1_node_proto_msgTypes[1]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *Open) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*Open) ProtoMessage() {}

func (x *Open) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_node_proto_msgTypes[1]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use Open.ProtoReflect.Descriptor instead.
func (*Open) Descriptor() ([]byte, []int) {
	return file_quorate_v1_node_proto_rawDescGZIP(), []int{1}
}

func (x *Open) GetRequestId() []byte {
	if x != nil {
		return x.RequestId
	}
	return nil
}

func (x *Open) GetTtlMs() uint64 {
	if x != nil {
		return x.TtlMs
	}
	return 0
}

func (x *Open) GetNode() *NodeSpec {
	if x != nil {
		return x.Node
	}
	return nil
}

func (x *Open) GetContractMin() uint32 {
	if x != nil {
		return x.ContractMin
	}
	return 0
}

func (x *Open) GetContractMax() uint32 {
	if x != nil {
		return x.ContractMax
	}
	return 0
}

// Resumes a session, at any server.
type Resume struct {
	state   protoimpl.MessageState `protogen:"open.v1"`
	Session *SessionKey            `protobuf:"bytes,1,opt,name=session,proto3" json:"session,omitempty"`
	// The newest directive up to which the node has processed all of them.
	Processed     uint64 `protobuf:"varint,2,opt,name=processed,proto3" json:"processed,omitempty"`
	ContractMin   uint32 `protobuf:"varint,3,opt,name=contract_min,json=contractMin,proto3" json:"contract_min,omitempty"`
	ContractMax   uint32 `protobuf:"varint,4,opt,name=contract_max,json=contractMax,proto3" json:"contract_max,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *Resume) Reset() {
	*x = Resume{}
	mi := &file_quorate_v1_node_proto_msgTypes[2]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *Resume) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*Resume) ProtoMessage() {}

func (x *Resume) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_node_proto_msgTypes[2]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use Resume.ProtoReflect.Descriptor instead.
func (*Resume) Descriptor() ([]byte, []int) {
	return file_quorate_v1_node_proto_rawDescGZIP(), []int{2}
}

func (x *Resume) GetSession() *SessionKey {
	if x != nil {
		return x.Session
	}
	return nil
}

func (x *Resume) GetProcessed() uint64 {
	if x != nil {
		return x.Processed
	}
	return 0
}

func (x *Resume) GetContractMin() uint32 {
	if x != nil {
		return x.ContractMin
	}
	return 0
}

func (x *Resume) GetContractMax() uint32 {
	if x != nil {
		return x.ContractMax
	}
	return 0
}

// Not replicated. The leader answers once a quorum has confirmed it after the keep-alive arrived.
type KeepAlive struct {
	state protoimpl.MessageState `protogen:"open.v1"`
	// Starts at 1, and rises by one across all streams of the session.
	Seq uint64 `protobuf:"varint,1,opt,name=seq,proto3" json:"seq,omitempty"`
	// The sender's boot-time clock when sending, in milliseconds. Only differences are used, to
	// detect clocks that run at a wrong rate.
	ClockMs uint64 `protobuf:"varint,2,opt,name=clock_ms,json=clockMs,proto3" json:"clock_ms,omitempty"`
	// Must be true. An unhealthy process sends no keep-alives, so that its session ends.
	Healthy       bool `protobuf:"varint,3,opt,name=healthy,proto3" json:"healthy,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *KeepAlive) Reset() {
	*x = KeepAlive{}
	mi := &file_quorate_v1_node_proto_msgTypes[3]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *KeepAlive) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*KeepAlive) ProtoMessage() {}

func (x *KeepAlive) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_node_proto_msgTypes[3]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use KeepAlive.ProtoReflect.Descriptor instead.
func (*KeepAlive) Descriptor() ([]byte, []int) {
	return file_quorate_v1_node_proto_rawDescGZIP(), []int{3}
}

func (x *KeepAlive) GetSeq() uint64 {
	if x != nil {
		return x.Seq
	}
	return 0
}

func (x *KeepAlive) GetClockMs() uint64 {
	if x != nil {
		return x.ClockMs
	}
	return 0
}

func (x *KeepAlive) GetHealthy() bool {
	if x != nil {
		return x.Healthy
	}
	return false
}

// Joins groups as a contender, or changes how the session contends there. At most 10,000.
type Contend struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	RequestSeq    uint64                 `protobuf:"varint,1,opt,name=request_seq,json=requestSeq,proto3" json:"request_seq,omitempty"`
	Entries       []*ContendEntry        `protobuf:"bytes,2,rep,name=entries,proto3" json:"entries,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *Contend) Reset() {
	*x = Contend{}
	mi := &file_quorate_v1_node_proto_msgTypes[4]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *Contend) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*Contend) ProtoMessage() {}

func (x *Contend) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_node_proto_msgTypes[4]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use Contend.ProtoReflect.Descriptor instead.
func (*Contend) Descriptor() ([]byte, []int) {
	return file_quorate_v1_node_proto_rawDescGZIP(), []int{4}
}

func (x *Contend) GetRequestSeq() uint64 {
	if x != nil {
		return x.RequestSeq
	}
	return 0
}

func (x *Contend) GetEntries() []*ContendEntry {
	if x != nil {
		return x.Entries
	}
	return nil
}

type ContendEntry struct {
	state protoimpl.MessageState `protogen:"open.v1"`
	Group string                 `protobuf:"bytes,1,opt,name=group,proto3" json:"group,omitempty"`
	// Higher is preferred.
	Priority int32 `protobuf:"zigzag32,2,opt,name=priority,proto3" json:"priority,omitempty"`
	// Becomes the tenure's configuration when it is granted.
	Configuration *ProposedConfiguration `protobuf:"bytes,3,opt,name=configuration,proto3" json:"configuration,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ContendEntry) Reset() {
	*x = ContendEntry{}
	mi := &file_quorate_v1_node_proto_msgTypes[5]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ContendEntry) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ContendEntry) ProtoMessage() {}

func (x *ContendEntry) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_node_proto_msgTypes[5]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ContendEntry.ProtoReflect.Descriptor instead.
func (*ContendEntry) Descriptor() ([]byte, []int) {
	return file_quorate_v1_node_proto_rawDescGZIP(), []int{5}
}

func (x *ContendEntry) GetGroup() string {
	if x != nil {
		return x.Group
	}
	return ""
}

func (x *ContendEntry) GetPriority() int32 {
	if x != nil {
		return x.Priority
	}
	return 0
}

func (x *ContendEntry) GetConfiguration() *ProposedConfiguration {
	if x != nil {
		return x.Configuration
	}
	return nil
}

// Leaves groups. A tenure held there is handed over first.
type Withdraw struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	RequestSeq    uint64                 `protobuf:"varint,1,opt,name=request_seq,json=requestSeq,proto3" json:"request_seq,omitempty"`
	Groups        []string               `protobuf:"bytes,2,rep,name=groups,proto3" json:"groups,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *Withdraw) Reset() {
	*x = Withdraw{}
	mi := &file_quorate_v1_node_proto_msgTypes[6]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *Withdraw) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*Withdraw) ProtoMessage() {}

func (x *Withdraw) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_node_proto_msgTypes[6]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use Withdraw.ProtoReflect.Descriptor instead.
func (*Withdraw) Descriptor() ([]byte, []int) {
	return file_quorate_v1_node_proto_rawDescGZIP(), []int{6}
}

func (x *Withdraw) GetRequestSeq() uint64 {
	if x != nil {
		return x.RequestSeq
	}
	return 0
}

func (x *Withdraw) GetGroups() []string {
	if x != nil {
		return x.Groups
	}
	return nil
}

// Reports about tenures. At most 10,000.
type Reports struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	RequestSeq    uint64                 `protobuf:"varint,1,opt,name=request_seq,json=requestSeq,proto3" json:"request_seq,omitempty"`
	Reports       []*Report              `protobuf:"bytes,2,rep,name=reports,proto3" json:"reports,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *Reports) Reset() {
	*x = Reports{}
	mi := &file_quorate_v1_node_proto_msgTypes[7]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *Reports) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*Reports) ProtoMessage() {}

func (x *Reports) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_node_proto_msgTypes[7]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use Reports.ProtoReflect.Descriptor instead.
func (*Reports) Descriptor() ([]byte, []int) {
	return file_quorate_v1_node_proto_rawDescGZIP(), []int{7}
}

func (x *Reports) GetRequestSeq() uint64 {
	if x != nil {
		return x.RequestSeq
	}
	return 0
}

func (x *Reports) GetReports() []*Report {
	if x != nil {
		return x.Reports
	}
	return nil
}

// Reports that the holder of a group is alive but faulty. The session must contend there. A quorum
// of such reports (see GroupSpec) revokes the tenure. A report counts for the group's window;
// repeat it to keep it. It is a vote, not a request: report only what you observed.
type ReportFaulty struct {
	state      protoimpl.MessageState `protogen:"open.v1"`
	RequestSeq uint64                 `protobuf:"varint,1,opt,name=request_seq,json=requestSeq,proto3" json:"request_seq,omitempty"`
	Tenure     *TenureId              `protobuf:"bytes,2,opt,name=tenure,proto3" json:"tenure,omitempty"`
	// For people: 1 to 256 bytes without control characters.
	Reason        string `protobuf:"bytes,3,opt,name=reason,proto3" json:"reason,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ReportFaulty) Reset() {
	*x = ReportFaulty{}
	mi := &file_quorate_v1_node_proto_msgTypes[8]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ReportFaulty) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ReportFaulty) ProtoMessage() {}

func (x *ReportFaulty) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_node_proto_msgTypes[8]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ReportFaulty.ProtoReflect.Descriptor instead.
func (*ReportFaulty) Descriptor() ([]byte, []int) {
	return file_quorate_v1_node_proto_rawDescGZIP(), []int{8}
}

func (x *ReportFaulty) GetRequestSeq() uint64 {
	if x != nil {
		return x.RequestSeq
	}
	return 0
}

func (x *ReportFaulty) GetTenure() *TenureId {
	if x != nil {
		return x.Tenure
	}
	return nil
}

func (x *ReportFaulty) GetReason() string {
	if x != nil {
		return x.Reason
	}
	return ""
}

// Withdraws the session's report of a faulty holder.
type WithdrawReport struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	RequestSeq    uint64                 `protobuf:"varint,1,opt,name=request_seq,json=requestSeq,proto3" json:"request_seq,omitempty"`
	Tenure        *TenureId              `protobuf:"bytes,2,opt,name=tenure,proto3" json:"tenure,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *WithdrawReport) Reset() {
	*x = WithdrawReport{}
	mi := &file_quorate_v1_node_proto_msgTypes[9]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *WithdrawReport) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*WithdrawReport) ProtoMessage() {}

func (x *WithdrawReport) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_node_proto_msgTypes[9]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use WithdrawReport.ProtoReflect.Descriptor instead.
func (*WithdrawReport) Descriptor() ([]byte, []int) {
	return file_quorate_v1_node_proto_rawDescGZIP(), []int{9}
}

func (x *WithdrawReport) GetRequestSeq() uint64 {
	if x != nil {
		return x.RequestSeq
	}
	return 0
}

func (x *WithdrawReport) GetTenure() *TenureId {
	if x != nil {
		return x.Tenure
	}
	return nil
}

// Ends the session. Stop acting as leader everywhere before you send this. Answered by
// `SessionGone`.
type Close struct {
	state protoimpl.MessageState `protogen:"open.v1"`
	// 2^64 - 1 closes the session of a process that has died, whose counter is not known.
	RequestSeq    uint64 `protobuf:"varint,1,opt,name=request_seq,json=requestSeq,proto3" json:"request_seq,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *Close) Reset() {
	*x = Close{}
	mi := &file_quorate_v1_node_proto_msgTypes[10]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *Close) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*Close) ProtoMessage() {}

func (x *Close) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_node_proto_msgTypes[10]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use Close.ProtoReflect.Descriptor instead.
func (*Close) Descriptor() ([]byte, []int) {
	return file_quorate_v1_node_proto_rawDescGZIP(), []int{10}
}

func (x *Close) GetRequestSeq() uint64 {
	if x != nil {
		return x.RequestSeq
	}
	return 0
}

// Messages to the node.
type NodeDown struct {
	state protoimpl.MessageState `protogen:"open.v1"`
	// Types that are valid to be assigned to Message:
	//
	//	*NodeDown_Opened
	//	*NodeDown_KeptAlive
	//	*NodeDown_SessionGone
	//	*NodeDown_Directive
	//	*NodeDown_Standing
	//	*NodeDown_RequestDone
	//	*NodeDown_RequestUnknown
	//	*NodeDown_Refused
	//	*NodeDown_ReplicaDirective
	Message       isNodeDown_Message `protobuf_oneof:"message"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *NodeDown) Reset() {
	*x = NodeDown{}
	mi := &file_quorate_v1_node_proto_msgTypes[11]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *NodeDown) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*NodeDown) ProtoMessage() {}

func (x *NodeDown) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_node_proto_msgTypes[11]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use NodeDown.ProtoReflect.Descriptor instead.
func (*NodeDown) Descriptor() ([]byte, []int) {
	return file_quorate_v1_node_proto_rawDescGZIP(), []int{11}
}

func (x *NodeDown) GetMessage() isNodeDown_Message {
	if x != nil {
		return x.Message
	}
	return nil
}

func (x *NodeDown) GetOpened() *Opened {
	if x != nil {
		if x, ok := x.Message.(*NodeDown_Opened); ok {
			return x.Opened
		}
	}
	return nil
}

func (x *NodeDown) GetKeptAlive() *KeptAlive {
	if x != nil {
		if x, ok := x.Message.(*NodeDown_KeptAlive); ok {
			return x.KeptAlive
		}
	}
	return nil
}

func (x *NodeDown) GetSessionGone() *SessionGone {
	if x != nil {
		if x, ok := x.Message.(*NodeDown_SessionGone); ok {
			return x.SessionGone
		}
	}
	return nil
}

func (x *NodeDown) GetDirective() *Directive {
	if x != nil {
		if x, ok := x.Message.(*NodeDown_Directive); ok {
			return x.Directive
		}
	}
	return nil
}

func (x *NodeDown) GetStanding() *Standing {
	if x != nil {
		if x, ok := x.Message.(*NodeDown_Standing); ok {
			return x.Standing
		}
	}
	return nil
}

func (x *NodeDown) GetRequestDone() *RequestDone {
	if x != nil {
		if x, ok := x.Message.(*NodeDown_RequestDone); ok {
			return x.RequestDone
		}
	}
	return nil
}

func (x *NodeDown) GetRequestUnknown() *RequestUnknown {
	if x != nil {
		if x, ok := x.Message.(*NodeDown_RequestUnknown); ok {
			return x.RequestUnknown
		}
	}
	return nil
}

func (x *NodeDown) GetRefused() *Refused {
	if x != nil {
		if x, ok := x.Message.(*NodeDown_Refused); ok {
			return x.Refused
		}
	}
	return nil
}

func (x *NodeDown) GetReplicaDirective() *ReplicaDirective {
	if x != nil {
		if x, ok := x.Message.(*NodeDown_ReplicaDirective); ok {
			return x.ReplicaDirective
		}
	}
	return nil
}

type isNodeDown_Message interface {
	isNodeDown_Message()
}

type NodeDown_Opened struct {
	Opened *Opened `protobuf:"bytes,1,opt,name=opened,proto3,oneof"`
}

type NodeDown_KeptAlive struct {
	KeptAlive *KeptAlive `protobuf:"bytes,2,opt,name=kept_alive,json=keptAlive,proto3,oneof"`
}

type NodeDown_SessionGone struct {
	SessionGone *SessionGone `protobuf:"bytes,3,opt,name=session_gone,json=sessionGone,proto3,oneof"`
}

type NodeDown_Directive struct {
	Directive *Directive `protobuf:"bytes,4,opt,name=directive,proto3,oneof"`
}

type NodeDown_Standing struct {
	Standing *Standing `protobuf:"bytes,5,opt,name=standing,proto3,oneof"`
}

type NodeDown_RequestDone struct {
	RequestDone *RequestDone `protobuf:"bytes,6,opt,name=request_done,json=requestDone,proto3,oneof"`
}

type NodeDown_RequestUnknown struct {
	RequestUnknown *RequestUnknown `protobuf:"bytes,7,opt,name=request_unknown,json=requestUnknown,proto3,oneof"`
}

type NodeDown_Refused struct {
	Refused *Refused `protobuf:"bytes,8,opt,name=refused,proto3,oneof"`
}

type NodeDown_ReplicaDirective struct {
	// Only after `HostReplicas`.
	ReplicaDirective *ReplicaDirective `protobuf:"bytes,9,opt,name=replica_directive,json=replicaDirective,proto3,oneof"`
}

func (*NodeDown_Opened) isNodeDown_Message() {}

func (*NodeDown_KeptAlive) isNodeDown_Message() {}

func (*NodeDown_SessionGone) isNodeDown_Message() {}

func (*NodeDown_Directive) isNodeDown_Message() {}

func (*NodeDown_Standing) isNodeDown_Message() {}

func (*NodeDown_RequestDone) isNodeDown_Message() {}

func (*NodeDown_RequestUnknown) isNodeDown_Message() {}

func (*NodeDown_Refused) isNodeDown_Message() {}

func (*NodeDown_ReplicaDirective) isNodeDown_Message() {}

// Answers `Open` and `Resume`. Does not allow the node to lead yet.
type Opened struct {
	state   protoimpl.MessageState `protogen:"open.v1"`
	Session *SessionKey            `protobuf:"bytes,1,opt,name=session,proto3" json:"session,omitempty"`
	TtlMs   uint64                 `protobuf:"varint,2,opt,name=ttl_ms,json=ttlMs,proto3" json:"ttl_ms,omitempty"`
	// The smallest TTL with which sessions are expected to survive a change of the cluster's leader.
	TtlMsMinSafe uint64 `protobuf:"varint,3,opt,name=ttl_ms_min_safe,json=ttlMsMinSafe,proto3" json:"ttl_ms_min_safe,omitempty"`
	// The contract version in use.
	Contract uint32 `protobuf:"varint,4,opt,name=contract,proto3" json:"contract,omitempty"`
	// The cluster's id, to compare when resuming.
	ClusterId uint64 `protobuf:"varint,5,opt,name=cluster_id,json=clusterId,proto3" json:"cluster_id,omitempty"`
	// The servers' bound on the difference of clock rates. If absent, assume 10,000.
	DriftPpm *uint32 `protobuf:"varint,6,opt,name=drift_ppm,json=driftPpm,proto3,oneof" json:"drift_ppm,omitempty"`
	// The name of the session's node. If it is not yours, your session is gone: servers that start
	// again from empty disks give out the same keys.
	Node          *string `protobuf:"bytes,7,opt,name=node,proto3,oneof" json:"node,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *Opened) Reset() {
	*x = Opened{}
	mi := &file_quorate_v1_node_proto_msgTypes[12]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *Opened) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*Opened) ProtoMessage() {}

func (x *Opened) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_node_proto_msgTypes[12]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use Opened.ProtoReflect.Descriptor instead.
func (*Opened) Descriptor() ([]byte, []int) {
	return file_quorate_v1_node_proto_rawDescGZIP(), []int{12}
}

func (x *Opened) GetSession() *SessionKey {
	if x != nil {
		return x.Session
	}
	return nil
}

func (x *Opened) GetTtlMs() uint64 {
	if x != nil {
		return x.TtlMs
	}
	return 0
}

func (x *Opened) GetTtlMsMinSafe() uint64 {
	if x != nil {
		return x.TtlMsMinSafe
	}
	return 0
}

func (x *Opened) GetContract() uint32 {
	if x != nil {
		return x.Contract
	}
	return 0
}

func (x *Opened) GetClusterId() uint64 {
	if x != nil {
		return x.ClusterId
	}
	return 0
}

func (x *Opened) GetDriftPpm() uint32 {
	if x != nil && x.DriftPpm != nil {
		return *x.DriftPpm
	}
	return 0
}

func (x *Opened) GetNode() string {
	if x != nil && x.Node != nil {
		return *x.Node
	}
	return ""
}

type KeptAlive struct {
	state protoimpl.MessageState `protogen:"open.v1"`
	// The number of the keep-alive that this answers.
	Seq   uint64 `protobuf:"varint,1,opt,name=seq,proto3" json:"seq,omitempty"`
	TtlMs uint64 `protobuf:"varint,2,opt,name=ttl_ms,json=ttlMs,proto3" json:"ttl_ms,omitempty"`
	// The newest directive of the session at the time of the answer.
	DirectiveSeq uint64 `protobuf:"varint,3,opt,name=directive_seq,json=directiveSeq,proto3" json:"directive_seq,omitempty"`
	// Groups in which the session contended, and that were deleted since the last answer. This is a
	// hint, which a broken stream loses: a standby has no tenure whose end would tell it.
	DeletedGroups []string `protobuf:"bytes,4,rep,name=deleted_groups,json=deletedGroups,proto3" json:"deleted_groups,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *KeptAlive) Reset() {
	*x = KeptAlive{}
	mi := &file_quorate_v1_node_proto_msgTypes[13]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *KeptAlive) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*KeptAlive) ProtoMessage() {}

func (x *KeptAlive) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_node_proto_msgTypes[13]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use KeptAlive.ProtoReflect.Descriptor instead.
func (*KeptAlive) Descriptor() ([]byte, []int) {
	return file_quorate_v1_node_proto_rawDescGZIP(), []int{13}
}

func (x *KeptAlive) GetSeq() uint64 {
	if x != nil {
		return x.Seq
	}
	return 0
}

func (x *KeptAlive) GetTtlMs() uint64 {
	if x != nil {
		return x.TtlMs
	}
	return 0
}

func (x *KeptAlive) GetDirectiveSeq() uint64 {
	if x != nil {
		return x.DirectiveSeq
	}
	return 0
}

func (x *KeptAlive) GetDeletedGroups() []string {
	if x != nil {
		return x.DeletedGroups
	}
	return nil
}

// The session has ended, or is about to. All its tenures are lost for good, and the stream ends.
type SessionGone struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *SessionGone) Reset() {
	*x = SessionGone{}
	mi := &file_quorate_v1_node_proto_msgTypes[14]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *SessionGone) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*SessionGone) ProtoMessage() {}

func (x *SessionGone) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_node_proto_msgTypes[14]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use SessionGone.ProtoReflect.Descriptor instead.
func (*SessionGone) Descriptor() ([]byte, []int) {
	return file_quorate_v1_node_proto_rawDescGZIP(), []int{14}
}

// The full state: at `directive_seq`, the session takes part in exactly these tenures. It may
// exceed the 4 MiB limit of other messages: allow about 100 bytes for each tenure, plus the groups'
// names.
type Standing struct {
	state        protoimpl.MessageState `protogen:"open.v1"`
	DirectiveSeq uint64                 `protobuf:"varint,1,opt,name=directive_seq,json=directiveSeq,proto3" json:"directive_seq,omitempty"`
	Tenures      []*StandingTenure      `protobuf:"bytes,2,rep,name=tenures,proto3" json:"tenures,omitempty"`
	// After `HostReplicas`: all assignments, and the deletions that were not reported. Process them
	// like directives.
	Replicas      []*ReplicaOrder `protobuf:"bytes,3,rep,name=replicas,proto3" json:"replicas,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *Standing) Reset() {
	*x = Standing{}
	mi := &file_quorate_v1_node_proto_msgTypes[15]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *Standing) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*Standing) ProtoMessage() {}

func (x *Standing) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_node_proto_msgTypes[15]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use Standing.ProtoReflect.Descriptor instead.
func (*Standing) Descriptor() ([]byte, []int) {
	return file_quorate_v1_node_proto_rawDescGZIP(), []int{15}
}

func (x *Standing) GetDirectiveSeq() uint64 {
	if x != nil {
		return x.DirectiveSeq
	}
	return 0
}

func (x *Standing) GetTenures() []*StandingTenure {
	if x != nil {
		return x.Tenures
	}
	return nil
}

func (x *Standing) GetReplicas() []*ReplicaOrder {
	if x != nil {
		return x.Replicas
	}
	return nil
}

// The request was applied, except for the refused items of a batch. A malformed item is refused as
// `invalid`.
type RequestDone struct {
	state      protoimpl.MessageState `protogen:"open.v1"`
	RequestSeq uint64                 `protobuf:"varint,1,opt,name=request_seq,json=requestSeq,proto3" json:"request_seq,omitempty"`
	Revision   uint64                 `protobuf:"varint,2,opt,name=revision,proto3" json:"revision,omitempty"`
	Refused    []*ItemRefusal         `protobuf:"bytes,3,rep,name=refused,proto3" json:"refused,omitempty"`
	// Set if the whole request was refused and had no effect. The next request still gets the next
	// number.
	Error         *ErrorInfo `protobuf:"bytes,4,opt,name=error,proto3,oneof" json:"error,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *RequestDone) Reset() {
	*x = RequestDone{}
	mi := &file_quorate_v1_node_proto_msgTypes[16]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *RequestDone) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*RequestDone) ProtoMessage() {}

func (x *RequestDone) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_node_proto_msgTypes[16]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use RequestDone.ProtoReflect.Descriptor instead.
func (*RequestDone) Descriptor() ([]byte, []int) {
	return file_quorate_v1_node_proto_rawDescGZIP(), []int{16}
}

func (x *RequestDone) GetRequestSeq() uint64 {
	if x != nil {
		return x.RequestSeq
	}
	return 0
}

func (x *RequestDone) GetRevision() uint64 {
	if x != nil {
		return x.Revision
	}
	return 0
}

func (x *RequestDone) GetRefused() []*ItemRefusal {
	if x != nil {
		return x.Refused
	}
	return nil
}

func (x *RequestDone) GetError() *ErrorInfo {
	if x != nil {
		return x.Error
	}
	return nil
}

type ItemRefusal struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	Position      uint32                 `protobuf:"varint,1,opt,name=position,proto3" json:"position,omitempty"`
	Error         *ErrorInfo             `protobuf:"bytes,2,opt,name=error,proto3" json:"error,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ItemRefusal) Reset() {
	*x = ItemRefusal{}
	mi := &file_quorate_v1_node_proto_msgTypes[17]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ItemRefusal) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ItemRefusal) ProtoMessage() {}

func (x *ItemRefusal) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_node_proto_msgTypes[17]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ItemRefusal.ProtoReflect.Descriptor instead.
func (*ItemRefusal) Descriptor() ([]byte, []int) {
	return file_quorate_v1_node_proto_rawDescGZIP(), []int{17}
}

func (x *ItemRefusal) GetPosition() uint32 {
	if x != nil {
		return x.Position
	}
	return 0
}

func (x *ItemRefusal) GetError() *ErrorInfo {
	if x != nil {
		return x.Error
	}
	return nil
}

// The request may have been applied, or may yet be. Send it again with the same number.
type RequestUnknown struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	RequestSeq    uint64                 `protobuf:"varint,1,opt,name=request_seq,json=requestSeq,proto3" json:"request_seq,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *RequestUnknown) Reset() {
	*x = RequestUnknown{}
	mi := &file_quorate_v1_node_proto_msgTypes[18]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *RequestUnknown) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*RequestUnknown) ProtoMessage() {}

func (x *RequestUnknown) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_node_proto_msgTypes[18]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use RequestUnknown.ProtoReflect.Descriptor instead.
func (*RequestUnknown) Descriptor() ([]byte, []int) {
	return file_quorate_v1_node_proto_rawDescGZIP(), []int{18}
}

func (x *RequestUnknown) GetRequestSeq() uint64 {
	if x != nil {
		return x.RequestSeq
	}
	return 0
}

// The request was not applied and will not be. With `request_seq`: send that request again with the
// same number, after `retry_after_ms`. Without: `Open` or `Resume` was refused, and the stream
// ends.
type Refused struct {
	state         protoimpl.MessageState `protogen:"open.v1"`
	RequestSeq    *uint64                `protobuf:"varint,1,opt,name=request_seq,json=requestSeq,proto3,oneof" json:"request_seq,omitempty"`
	Error         *ErrorInfo             `protobuf:"bytes,2,opt,name=error,proto3" json:"error,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *Refused) Reset() {
	*x = Refused{}
	mi := &file_quorate_v1_node_proto_msgTypes[19]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *Refused) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*Refused) ProtoMessage() {}

func (x *Refused) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_node_proto_msgTypes[19]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use Refused.ProtoReflect.Descriptor instead.
func (*Refused) Descriptor() ([]byte, []int) {
	return file_quorate_v1_node_proto_rawDescGZIP(), []int{19}
}

func (x *Refused) GetRequestSeq() uint64 {
	if x != nil && x.RequestSeq != nil {
		return *x.RequestSeq
	}
	return 0
}

func (x *Refused) GetError() *ErrorInfo {
	if x != nil {
		return x.Error
	}
	return nil
}

// An error inside a stream, with the codes of `quorate-error` (see service.proto).
type ErrorInfo struct {
	state protoimpl.MessageState `protogen:"open.v1"`
	Code  string                 `protobuf:"bytes,1,opt,name=code,proto3" json:"code,omitempty"`
	// For people.
	Message       string  `protobuf:"bytes,2,opt,name=message,proto3" json:"message,omitempty"`
	RetryAfterMs  *uint64 `protobuf:"varint,3,opt,name=retry_after_ms,json=retryAfterMs,proto3,oneof" json:"retry_after_ms,omitempty"`
	unknownFields protoimpl.UnknownFields
	sizeCache     protoimpl.SizeCache
}

func (x *ErrorInfo) Reset() {
	*x = ErrorInfo{}
	mi := &file_quorate_v1_node_proto_msgTypes[20]
	ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
	ms.StoreMessageInfo(mi)
}

func (x *ErrorInfo) String() string {
	return protoimpl.X.MessageStringOf(x)
}

func (*ErrorInfo) ProtoMessage() {}

func (x *ErrorInfo) ProtoReflect() protoreflect.Message {
	mi := &file_quorate_v1_node_proto_msgTypes[20]
	if x != nil {
		ms := protoimpl.X.MessageStateOf(protoimpl.Pointer(x))
		if ms.LoadMessageInfo() == nil {
			ms.StoreMessageInfo(mi)
		}
		return ms
	}
	return mi.MessageOf(x)
}

// Deprecated: Use ErrorInfo.ProtoReflect.Descriptor instead.
func (*ErrorInfo) Descriptor() ([]byte, []int) {
	return file_quorate_v1_node_proto_rawDescGZIP(), []int{20}
}

func (x *ErrorInfo) GetCode() string {
	if x != nil {
		return x.Code
	}
	return ""
}

func (x *ErrorInfo) GetMessage() string {
	if x != nil {
		return x.Message
	}
	return ""
}

func (x *ErrorInfo) GetRetryAfterMs() uint64 {
	if x != nil && x.RetryAfterMs != nil {
		return *x.RetryAfterMs
	}
	return 0
}

var File_quorate_v1_node_proto protoreflect.FileDescriptor

const file_quorate_v1_node_proto_rawDesc = "" +
	"\n" +
	"\x15quorate/v1/node.proto\x12\n" +
	"quorate.v1\x1a\x17quorate/v1/tenure.proto\x1a\x16quorate/v1/group.proto\x1a\x18quorate/v1/replica.proto\"\xe8\x03\n" +
	"\x06NodeUp\x12&\n" +
	"\x04open\x18\x01 \x01(\v2\x10.quorate.v1.OpenH\x00R\x04open\x12,\n" +
	"\x06resume\x18\x02 \x01(\v2\x12.quorate.v1.ResumeH\x00R\x06resume\x126\n" +
	"\n" +
	"keep_alive\x18\x03 \x01(\v2\x15.quorate.v1.KeepAliveH\x00R\tkeepAlive\x12/\n" +
	"\acontend\x18\x04 \x01(\v2\x13.quorate.v1.ContendH\x00R\acontend\x122\n" +
	"\bwithdraw\x18\x05 \x01(\v2\x14.quorate.v1.WithdrawH\x00R\bwithdraw\x12-\n" +
	"\x06report\x18\x06 \x01(\v2\x13.quorate.v1.ReportsH\x00R\x06report\x12)\n" +
	"\x05close\x18\a \x01(\v2\x11.quorate.v1.CloseH\x00R\x05close\x12?\n" +
	"\rreport_faulty\x18\b \x01(\v2\x18.quorate.v1.ReportFaultyH\x00R\freportFaulty\x12E\n" +
	"\x0fwithdraw_report\x18\t \x01(\v2\x1a.quorate.v1.WithdrawReportH\x00R\x0ewithdrawReportB\t\n" +
	"\amessage\"\xba\x01\n" +
	"\x04Open\x12\x1d\n" +
	"\n" +
	"request_id\x18\x01 \x01(\fR\trequestId\x12\x15\n" +
	"\x06ttl_ms\x18\x02 \x01(\x04R\x05ttlMs\x12-\n" +
	"\x04node\x18\x03 \x01(\v2\x14.quorate.v1.NodeSpecH\x00R\x04node\x88\x01\x01\x12!\n" +
	"\fcontract_min\x18\x04 \x01(\rR\vcontractMin\x12!\n" +
	"\fcontract_max\x18\x05 \x01(\rR\vcontractMaxB\a\n" +
	"\x05_node\"\x9e\x01\n" +
	"\x06Resume\x120\n" +
	"\asession\x18\x01 \x01(\v2\x16.quorate.v1.SessionKeyR\asession\x12\x1c\n" +
	"\tprocessed\x18\x02 \x01(\x04R\tprocessed\x12!\n" +
	"\fcontract_min\x18\x03 \x01(\rR\vcontractMin\x12!\n" +
	"\fcontract_max\x18\x04 \x01(\rR\vcontractMax\"R\n" +
	"\tKeepAlive\x12\x10\n" +
	"\x03seq\x18\x01 \x01(\x04R\x03seq\x12\x19\n" +
	"\bclock_ms\x18\x02 \x01(\x04R\aclockMs\x12\x18\n" +
	"\ahealthy\x18\x03 \x01(\bR\ahealthy\"^\n" +
	"\aContend\x12\x1f\n" +
	"\vrequest_seq\x18\x01 \x01(\x04R\n" +
	"requestSeq\x122\n" +
	"\aentries\x18\x02 \x03(\v2\x18.quorate.v1.ContendEntryR\aentries\"\x89\x01\n" +
	"\fContendEntry\x12\x14\n" +
	"\x05group\x18\x01 \x01(\tR\x05group\x12\x1a\n" +
	"\bpriority\x18\x02 \x01(\x11R\bpriority\x12G\n" +
	"\rconfiguration\x18\x03 \x01(\v2!.quorate.v1.ProposedConfigurationR\rconfiguration\"C\n" +
	"\bWithdraw\x12\x1f\n" +
	"\vrequest_seq\x18\x01 \x01(\x04R\n" +
	"requestSeq\x12\x16\n" +
	"\x06groups\x18\x02 \x03(\tR\x06groups\"X\n" +
	"\aReports\x12\x1f\n" +
	"\vrequest_seq\x18\x01 \x01(\x04R\n" +
	"requestSeq\x12,\n" +
	"\areports\x18\x02 \x03(\v2\x12.quorate.v1.ReportR\areports\"u\n" +
	"\fReportFaulty\x12\x1f\n" +
	"\vrequest_seq\x18\x01 \x01(\x04R\n" +
	"requestSeq\x12,\n" +
	"\x06tenure\x18\x02 \x01(\v2\x14.quorate.v1.TenureIdR\x06tenure\x12\x16\n" +
	"\x06reason\x18\x03 \x01(\tR\x06reason\"_\n" +
	"\x0eWithdrawReport\x12\x1f\n" +
	"\vrequest_seq\x18\x01 \x01(\x04R\n" +
	"requestSeq\x12,\n" +
	"\x06tenure\x18\x02 \x01(\v2\x14.quorate.v1.TenureIdR\x06tenure\"(\n" +
	"\x05Close\x12\x1f\n" +
	"\vrequest_seq\x18\x01 \x01(\x04R\n" +
	"requestSeq\"\xa7\x04\n" +
	"\bNodeDown\x12,\n" +
	"\x06opened\x18\x01 \x01(\v2\x12.quorate.v1.OpenedH\x00R\x06opened\x126\n" +
	"\n" +
	"kept_alive\x18\x02 \x01(\v2\x15.quorate.v1.KeptAliveH\x00R\tkeptAlive\x12<\n" +
	"\fsession_gone\x18\x03 \x01(\v2\x17.quorate.v1.SessionGoneH\x00R\vsessionGone\x125\n" +
	"\tdirective\x18\x04 \x01(\v2\x15.quorate.v1.DirectiveH\x00R\tdirective\x122\n" +
	"\bstanding\x18\x05 \x01(\v2\x14.quorate.v1.StandingH\x00R\bstanding\x12<\n" +
	"\frequest_done\x18\x06 \x01(\v2\x17.quorate.v1.RequestDoneH\x00R\vrequestDone\x12E\n" +
	"\x0frequest_unknown\x18\a \x01(\v2\x1a.quorate.v1.RequestUnknownH\x00R\x0erequestUnknown\x12/\n" +
	"\arefused\x18\b \x01(\v2\x13.quorate.v1.RefusedH\x00R\arefused\x12K\n" +
	"\x11replica_directive\x18\t \x01(\v2\x1c.quorate.v1.ReplicaDirectiveH\x00R\x10replicaDirectiveB\t\n" +
	"\amessage\"\x85\x02\n" +
	"\x06Opened\x120\n" +
	"\asession\x18\x01 \x01(\v2\x16.quorate.v1.SessionKeyR\asession\x12\x15\n" +
	"\x06ttl_ms\x18\x02 \x01(\x04R\x05ttlMs\x12%\n" +
	"\x0fttl_ms_min_safe\x18\x03 \x01(\x04R\fttlMsMinSafe\x12\x1a\n" +
	"\bcontract\x18\x04 \x01(\rR\bcontract\x12\x1d\n" +
	"\n" +
	"cluster_id\x18\x05 \x01(\x04R\tclusterId\x12 \n" +
	"\tdrift_ppm\x18\x06 \x01(\rH\x00R\bdriftPpm\x88\x01\x01\x12\x17\n" +
	"\x04node\x18\a \x01(\tH\x01R\x04node\x88\x01\x01B\f\n" +
	"\n" +
	"_drift_ppmB\a\n" +
	"\x05_node\"\x80\x01\n" +
	"\tKeptAlive\x12\x10\n" +
	"\x03seq\x18\x01 \x01(\x04R\x03seq\x12\x15\n" +
	"\x06ttl_ms\x18\x02 \x01(\x04R\x05ttlMs\x12#\n" +
	"\rdirective_seq\x18\x03 \x01(\x04R\fdirectiveSeq\x12%\n" +
	"\x0edeleted_groups\x18\x04 \x03(\tR\rdeletedGroups\"\r\n" +
	"\vSessionGone\"\x9b\x01\n" +
	"\bStanding\x12#\n" +
	"\rdirective_seq\x18\x01 \x01(\x04R\fdirectiveSeq\x124\n" +
	"\atenures\x18\x02 \x03(\v2\x1a.quorate.v1.StandingTenureR\atenures\x124\n" +
	"\breplicas\x18\x03 \x03(\v2\x18.quorate.v1.ReplicaOrderR\breplicas\"\xb9\x01\n" +
	"\vRequestDone\x12\x1f\n" +
	"\vrequest_seq\x18\x01 \x01(\x04R\n" +
	"requestSeq\x12\x1a\n" +
	"\brevision\x18\x02 \x01(\x04R\brevision\x121\n" +
	"\arefused\x18\x03 \x03(\v2\x17.quorate.v1.ItemRefusalR\arefused\x120\n" +
	"\x05error\x18\x04 \x01(\v2\x15.quorate.v1.ErrorInfoH\x00R\x05error\x88\x01\x01B\b\n" +
	"\x06_error\"V\n" +
	"\vItemRefusal\x12\x1a\n" +
	"\bposition\x18\x01 \x01(\rR\bposition\x12+\n" +
	"\x05error\x18\x02 \x01(\v2\x15.quorate.v1.ErrorInfoR\x05error\"1\n" +
	"\x0eRequestUnknown\x12\x1f\n" +
	"\vrequest_seq\x18\x01 \x01(\x04R\n" +
	"requestSeq\"l\n" +
	"\aRefused\x12$\n" +
	"\vrequest_seq\x18\x01 \x01(\x04H\x00R\n" +
	"requestSeq\x88\x01\x01\x12+\n" +
	"\x05error\x18\x02 \x01(\v2\x15.quorate.v1.ErrorInfoR\x05errorB\x0e\n" +
	"\f_request_seq\"w\n" +
	"\tErrorInfo\x12\x12\n" +
	"\x04code\x18\x01 \x01(\tR\x04code\x12\x18\n" +
	"\amessage\x18\x02 \x01(\tR\amessage\x12)\n" +
	"\x0eretry_after_ms\x18\x03 \x01(\x04H\x00R\fretryAfterMs\x88\x01\x01B\x11\n" +
	"\x0f_retry_after_msB;\n" +
	"\x0edev.quorate.v1B\tNodeProtoP\x01Z\x1cquorate.dev/sdk/go/quoratev1b\x06proto3"

var (
	file_quorate_v1_node_proto_rawDescOnce sync.Once
	file_quorate_v1_node_proto_rawDescData []byte
)

func file_quorate_v1_node_proto_rawDescGZIP() []byte {
	file_quorate_v1_node_proto_rawDescOnce.Do(func() {
		file_quorate_v1_node_proto_rawDescData = protoimpl.X.CompressGZIP(unsafe.Slice(unsafe.StringData(file_quorate_v1_node_proto_rawDesc), len(file_quorate_v1_node_proto_rawDesc)))
	})
	return file_quorate_v1_node_proto_rawDescData
}

var file_quorate_v1_node_proto_msgTypes = make([]protoimpl.MessageInfo, 21)
var file_quorate_v1_node_proto_goTypes = []any{
	(*NodeUp)(nil),                // 0: quorate.v1.NodeUp
	(*Open)(nil),                  // 1: quorate.v1.Open
	(*Resume)(nil),                // 2: quorate.v1.Resume
	(*KeepAlive)(nil),             // 3: quorate.v1.KeepAlive
	(*Contend)(nil),               // 4: quorate.v1.Contend
	(*ContendEntry)(nil),          // 5: quorate.v1.ContendEntry
	(*Withdraw)(nil),              // 6: quorate.v1.Withdraw
	(*Reports)(nil),               // 7: quorate.v1.Reports
	(*ReportFaulty)(nil),          // 8: quorate.v1.ReportFaulty
	(*WithdrawReport)(nil),        // 9: quorate.v1.WithdrawReport
	(*Close)(nil),                 // 10: quorate.v1.Close
	(*NodeDown)(nil),              // 11: quorate.v1.NodeDown
	(*Opened)(nil),                // 12: quorate.v1.Opened
	(*KeptAlive)(nil),             // 13: quorate.v1.KeptAlive
	(*SessionGone)(nil),           // 14: quorate.v1.SessionGone
	(*Standing)(nil),              // 15: quorate.v1.Standing
	(*RequestDone)(nil),           // 16: quorate.v1.RequestDone
	(*ItemRefusal)(nil),           // 17: quorate.v1.ItemRefusal
	(*RequestUnknown)(nil),        // 18: quorate.v1.RequestUnknown
	(*Refused)(nil),               // 19: quorate.v1.Refused
	(*ErrorInfo)(nil),             // 20: quorate.v1.ErrorInfo
	(*NodeSpec)(nil),              // 21: quorate.v1.NodeSpec
	(*SessionKey)(nil),            // 22: quorate.v1.SessionKey
	(*ProposedConfiguration)(nil), // 23: quorate.v1.ProposedConfiguration
	(*Report)(nil),                // 24: quorate.v1.Report
	(*TenureId)(nil),              // 25: quorate.v1.TenureId
	(*Directive)(nil),             // 26: quorate.v1.Directive
	(*ReplicaDirective)(nil),      // 27: quorate.v1.ReplicaDirective
	(*StandingTenure)(nil),        // 28: quorate.v1.StandingTenure
	(*ReplicaOrder)(nil),          // 29: quorate.v1.ReplicaOrder
}
var file_quorate_v1_node_proto_depIdxs = []int32{
	1,  // 0: quorate.v1.NodeUp.open:type_name -> quorate.v1.Open
	2,  // 1: quorate.v1.NodeUp.resume:type_name -> quorate.v1.Resume
	3,  // 2: quorate.v1.NodeUp.keep_alive:type_name -> quorate.v1.KeepAlive
	4,  // 3: quorate.v1.NodeUp.contend:type_name -> quorate.v1.Contend
	6,  // 4: quorate.v1.NodeUp.withdraw:type_name -> quorate.v1.Withdraw
	7,  // 5: quorate.v1.NodeUp.report:type_name -> quorate.v1.Reports
	10, // 6: quorate.v1.NodeUp.close:type_name -> quorate.v1.Close
	8,  // 7: quorate.v1.NodeUp.report_faulty:type_name -> quorate.v1.ReportFaulty
	9,  // 8: quorate.v1.NodeUp.withdraw_report:type_name -> quorate.v1.WithdrawReport
	21, // 9: quorate.v1.Open.node:type_name -> quorate.v1.NodeSpec
	22, // 10: quorate.v1.Resume.session:type_name -> quorate.v1.SessionKey
	5,  // 11: quorate.v1.Contend.entries:type_name -> quorate.v1.ContendEntry
	23, // 12: quorate.v1.ContendEntry.configuration:type_name -> quorate.v1.ProposedConfiguration
	24, // 13: quorate.v1.Reports.reports:type_name -> quorate.v1.Report
	25, // 14: quorate.v1.ReportFaulty.tenure:type_name -> quorate.v1.TenureId
	25, // 15: quorate.v1.WithdrawReport.tenure:type_name -> quorate.v1.TenureId
	12, // 16: quorate.v1.NodeDown.opened:type_name -> quorate.v1.Opened
	13, // 17: quorate.v1.NodeDown.kept_alive:type_name -> quorate.v1.KeptAlive
	14, // 18: quorate.v1.NodeDown.session_gone:type_name -> quorate.v1.SessionGone
	26, // 19: quorate.v1.NodeDown.directive:type_name -> quorate.v1.Directive
	15, // 20: quorate.v1.NodeDown.standing:type_name -> quorate.v1.Standing
	16, // 21: quorate.v1.NodeDown.request_done:type_name -> quorate.v1.RequestDone
	18, // 22: quorate.v1.NodeDown.request_unknown:type_name -> quorate.v1.RequestUnknown
	19, // 23: quorate.v1.NodeDown.refused:type_name -> quorate.v1.Refused
	27, // 24: quorate.v1.NodeDown.replica_directive:type_name -> quorate.v1.ReplicaDirective
	22, // 25: quorate.v1.Opened.session:type_name -> quorate.v1.SessionKey
	28, // 26: quorate.v1.Standing.tenures:type_name -> quorate.v1.StandingTenure
	29, // 27: quorate.v1.Standing.replicas:type_name -> quorate.v1.ReplicaOrder
	17, // 28: quorate.v1.RequestDone.refused:type_name -> quorate.v1.ItemRefusal
	20, // 29: quorate.v1.RequestDone.error:type_name -> quorate.v1.ErrorInfo
	20, // 30: quorate.v1.ItemRefusal.error:type_name -> quorate.v1.ErrorInfo
	20, // 31: quorate.v1.Refused.error:type_name -> quorate.v1.ErrorInfo
	32, // [32:32] is the sub-list for method output_type
	32, // [32:32] is the sub-list for method input_type
	32, // [32:32] is the sub-list for extension type_name
	32, // [32:32] is the sub-list for extension extendee
	0,  // [0:32] is the sub-list for field type_name
}

func init() { file_quorate_v1_node_proto_init() }
func file_quorate_v1_node_proto_init() {
	if File_quorate_v1_node_proto != nil {
		return
	}
	file_quorate_v1_tenure_proto_init()
	file_quorate_v1_group_proto_init()
	file_quorate_v1_replica_proto_init()
	file_quorate_v1_node_proto_msgTypes[0].OneofWrappers = []any{
		(*NodeUp_Open)(nil),
		(*NodeUp_Resume)(nil),
		(*NodeUp_KeepAlive)(nil),
		(*NodeUp_Contend)(nil),
		(*NodeUp_Withdraw)(nil),
		(*NodeUp_Report)(nil),
		(*NodeUp_Close)(nil),
		(*NodeUp_ReportFaulty)(nil),
		(*NodeUp_WithdrawReport)(nil),
	}
	file_quorate_v1_node_proto_msgTypes[1].OneofWrappers = []any{}
	file_quorate_v1_node_proto_msgTypes[11].OneofWrappers = []any{
		(*NodeDown_Opened)(nil),
		(*NodeDown_KeptAlive)(nil),
		(*NodeDown_SessionGone)(nil),
		(*NodeDown_Directive)(nil),
		(*NodeDown_Standing)(nil),
		(*NodeDown_RequestDone)(nil),
		(*NodeDown_RequestUnknown)(nil),
		(*NodeDown_Refused)(nil),
		(*NodeDown_ReplicaDirective)(nil),
	}
	file_quorate_v1_node_proto_msgTypes[12].OneofWrappers = []any{}
	file_quorate_v1_node_proto_msgTypes[16].OneofWrappers = []any{}
	file_quorate_v1_node_proto_msgTypes[19].OneofWrappers = []any{}
	file_quorate_v1_node_proto_msgTypes[20].OneofWrappers = []any{}
	type x struct{}
	out := protoimpl.TypeBuilder{
		File: protoimpl.DescBuilder{
			GoPackagePath: reflect.TypeOf(x{}).PkgPath(),
			RawDescriptor: unsafe.Slice(unsafe.StringData(file_quorate_v1_node_proto_rawDesc), len(file_quorate_v1_node_proto_rawDesc)),
			NumEnums:      0,
			NumMessages:   21,
			NumExtensions: 0,
			NumServices:   0,
		},
		GoTypes:           file_quorate_v1_node_proto_goTypes,
		DependencyIndexes: file_quorate_v1_node_proto_depIdxs,
		MessageInfos:      file_quorate_v1_node_proto_msgTypes,
	}.Build()
	File_quorate_v1_node_proto = out.File
	file_quorate_v1_node_proto_goTypes = nil
	file_quorate_v1_node_proto_depIdxs = nil
}
