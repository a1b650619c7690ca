// Package replica hosts shards so that no acknowledged write is lost.
//
// A store brings its logs, and its own way to copy them between nodes: it implements [Storage] and
// [Log]. A [Host] keeps the rules of replica.proto for it: it reopens sessions, answers polls,
// counts acknowledgements, hands over, splits, merges and deletes. Each copy of a shard is a
// [Replica], through which the store reads, writes and follows.
package replica

import (
	"cmp"
	"math"
	"math/rand/v2"

	pb "quorate.dev/sdk/go/quoratev1"
)

// Shard identifies a shard. Store each copy under both fields.
type Shard struct {
	Name string `json:"name"`
	// ID differs between clusters, and between shards that had the same name.
	ID uint64 `json:"id"`
}

// Slots are the slots from From until before To.
type Slots struct {
	From uint32 `json:"from"`
	To   uint32 `json:"to"`
}

// Contains reports whether slot is one of s.
func (s Slots) Contains(slot uint32) bool { return s.From <= slot && slot < s.To }

// Position says how far a copy has got.
type Position struct {
	// Token is that of the last tenure that the copy joined, or 0.
	Token uint64 `json:"token"`
	// Offset rises with each write.
	Offset uint64 `json:"offset"`
}

// Compare orders positions by their tokens, then by their offsets.
func (p Position) Compare(other Position) int {
	return cmp.Or(cmp.Compare(p.Token, other.Token), cmp.Compare(p.Offset, other.Offset))
}

// Member identifies one copy of a shard.
type Member struct {
	Node string `json:"node"`
	// Data is the copy's [Log.DataID].
	Data uint64 `json:"data"`
}

// Leader is the node that leads a shard.
type Leader struct {
	Node      string
	Token     uint64
	Endpoints []string
}

// NewDataID returns a random id for a new copy. It is never 0.
func NewDataID() uint64 { return rand.Uint64N(math.MaxUint64) + 1 }

// Log is one copy of a shard. What a method stores must be durable when it returns. The host never
// calls two methods of a log at once, and stops after an error.
type Log interface {
	// DataID returns the id that [NewDataID] gave this copy. Store it with the data, so that both
	// are lost together.
	DataID() uint64
	// Position returns the durable position. It has a leader's token only once the log has dropped
	// the writes that this leader lacks, and has all that the leader had when it began.
	Position() Position
	// Begin joins this node's own tenure: the position gets this token, and all writes stay.
	Begin(token uint64) error
	// Confirmed returns the last version given to StoreConfirmed, or 0.
	Confirmed() uint64
	// StoreConfirmed stores a number by which a restored cluster notices that it is out of date.
	StoreConfirmed(version uint64) error
	// Close is the last call, before the copy is deleted or when the host stops.
	Close() error
}

// Storage is a node's disk. The host never calls two of its methods at once.
type Storage[L Log] interface {
	// List returns all copies of the set.
	List() ([]Shard, error)
	// Open opens a copy, or creates an empty one with a [NewDataID].
	Open(shard Shard) (L, error)
	// Delete deletes a copy, if it exists. After an error the host tries again every ten seconds.
	Delete(shard Shard) error
}

// SlotMover is a [Storage] whose shards can be split and merged. Any other storage can only host a
// set with fixed slots.
type SlotMover[L Log] interface {
	// MoveSlots replaces all keys that to has in these slots by those of from, and leaves from as
	// it is. It writes under the token of to's position, by writes that followers copy. The offset
	// must rise, even if there are no keys. The node answers no poll meanwhile.
	MoveSlots(slots Slots, from, to L) error
}

func shardOf(key *pb.ShardKey) Shard { return Shard{key.GetName(), key.GetId()} }

func slotsOf(slots *pb.Slots) Slots { return Slots{slots.GetFrom(), slots.GetTo()} }

func memberOf(member *pb.SetMember) Member {
	return Member{member.GetNode(), member.GetData()}
}

func (s Shard) proto() *pb.ShardKey { return &pb.ShardKey{Name: s.Name, Id: s.ID} }

func (p Position) proto() *pb.DataPosition {
	return &pb.DataPosition{Token: p.Token, Offset: p.Offset}
}
