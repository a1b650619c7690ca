package lease

import pb "quorate.dev/sdk/go/quoratev1"

// Key identifies a tenure. Unlike the message, it is comparable.
type Key struct {
	Group       string
	Incarnation uint64
	Number      uint64
}

// KeyOf returns the key of a tenure's id.
func KeyOf(id *pb.TenureId) Key {
	return Key{id.GetGroup(), id.GetIncarnation(), id.GetNumber()}
}

// ID returns the key as a message.
func (k Key) ID() *pb.TenureId {
	return &pb.TenureId{Group: k.Group, Incarnation: k.Incarnation, Number: k.Number}
}

// Kind is the kind of an event. The values are the names in the conformance vectors.
type Kind string

// Events about a tenure.
const (
	Poll        Kind = "poll"        // Answer with a position.
	Elected     Kind = "elected"     // Prepare, then report ready or failed.
	Activated   Kind = "activated"   // Lead: the tenure is active and the session is confirmed.
	CatchUp     Kind = "catch_up"    // This node will succeed the tenure.
	StandBy     Kind = "stand_by"    // It will no longer succeed the tenure.
	Draining    Kind = "draining"    // Hand over.
	Continue    Kind = "continue"    // The handover is cancelled.
	Unconfirmed Kind = "unconfirmed" // The lease has run out.
	Confirmed   Kind = "confirmed"   // The lease is valid again.
	Revoked     Kind = "revoked"     // Stop, then release.
	Lost        Kind = "lost"        // The session's part in the tenure is over.
)

// Events about the session.
const (
	NeedResync  Kind = "need_resync"  // A directive is missing: resume the stream.
	SessionLost Kind = "session_lost" // The last event.
)

// Event is a change that the session's owner must know of.
type Event struct {
	Kind      Kind
	Key       Key
	Token     uint64   // of Poll, Elected and Activated
	ShardID   *uint64  // of Poll, if the servers name the copy
	Successor string   // of Draining; empty if none is chosen
	Cause     pb.Cause // of Lost, if a directive has named it
}
