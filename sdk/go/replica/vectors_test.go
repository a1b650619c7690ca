package replica

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"os"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	pb "quorate.dev/sdk/go/quoratev1"
)

// counter is a log without keys.
type counter struct {
	data, confirmed uint64
	position        Position
}

func (c *counter) DataID() uint64     { return c.data }
func (c *counter) Position() Position { return c.position }
func (c *counter) Confirmed() uint64  { return c.confirmed }
func (c *counter) Close() error       { return nil }

func (c *counter) Begin(token uint64) error {
	c.position = Position{token, c.position.Offset + 1}
	return nil
}

func (c *counter) StoreConfirmed(version uint64) error {
	c.confirmed = version
	return nil
}

// recorded is a position in protobuf's JSON form.
type recorded struct {
	Token  uint64 `json:"token,string"`
	Offset uint64 `json:"offset,string"`
}

func (r recorded) store(log *counter) error {
	log.position = Position(r)
	return nil
}

func (r recorded) MoveSlots(_ Slots, _, to *counter) error { return r.store(to) }

// vector is one line of sdk/vectors/replica.jsonl.
type vector struct {
	Op     string `json:"op"`
	Name   string `json:"name"`
	Copy   int    `json:"copy"`
	Member struct {
		Node string `json:"node"`
		Data uint64 `json:"data,string"`
	} `json:"member"`
	Position      recorded       `json:"position"`
	Confirmed     uint64         `json:"confirmed"`
	Assignment    jsontext.Value `json:"assignment"`
	Token         uint64         `json:"token"`
	End           uint64         `json:"end"`
	Stored        recorded       `json:"stored"`
	Slot          uint32         `json:"slot"`
	Successor     string         `json:"successor"`
	Receiver      int            `json:"receiver"`
	Now           int64          `json:"now"`
	Result        jsontext.Value `json:"result"`
	State         *copyState     `json:"state"`
	ReceiverState *copyState     `json:"receiver_state"`
}

type copyState struct {
	Position     recorded `json:"position"`
	Confirmed    uint64   `json:"confirmed"`
	Token        uint64   `json:"token"`
	Source       uint64   `json:"source"`
	Acknowledged recorded `json:"acknowledged"`
	Serves       uint32   `json:"serves"`
	IsDrained    bool     `json:"is_drained"`
	Receiver     string   `json:"receiver"`
}

func stateOf(c *core[*counter]) copyState {
	state := copyState{
		Position:     recorded(c.log.position),
		Confirmed:    c.log.confirmed,
		Token:        c.token(),
		Source:       c.source().GetToken(),
		Acknowledged: recorded(c.acknowledged()),
		IsDrained:    c.isDrained(),
		Receiver:     c.receiver().GetName(),
	}
	for i := range uint32(16) {
		if c.serves(4096 * i) {
			state.Serves |= 1 << i
		}
	}
	return state
}

type replay struct {
	name     string
	cores    map[int]*core[*counter]
	expected map[int]copyState
}

func TestCoreReplaysTheVectors(t *testing.T) {
	text, err := os.ReadFile("../../vectors/replica.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	var run replay
	number := 0
	for line := range bytes.Lines(text) {
		number++
		var next vector
		if err := json.Unmarshal(line, &next, json.RejectUnknownMembers(true)); err != nil {
			t.Fatalf("read line %d: %v", number, err)
		}
		if err := run.step(next); err != nil {
			t.Fatalf("differs at line %d, in %q: %v\n%s", number, run.name, err, line)
		}
	}
	if number == 0 {
		t.Fatal("there are no vectors")
	}
}

func (r *replay) step(v vector) error {
	switch v.Op {
	case "new":
		*r = replay{v.Name, map[int]*core[*counter]{}, map[int]copyState{}}
		return nil
	case "open":
		log := &counter{data: v.Member.Data, confirmed: v.Confirmed, position: Position(v.Position)}
		r.cores[v.Copy] = newCore(v.Member.Node, log)
	default:
		result, err := r.apply(v)
		if err == nil {
			err = compareResult(result, v.Result)
		}
		if err != nil {
			return err
		}
	}
	if v.Op == "give" {
		if err := r.compareState(v.Receiver, v.ReceiverState); err != nil {
			return err
		}
	}
	return r.compareState(v.Copy, v.State)
}

func (r *replay) apply(v vector) (any, error) {
	c := r.cores[v.Copy]
	switch v.Op {
	case "assign":
		assignment := &pb.Assignment{}
		if err := protojson.Unmarshal(v.Assignment, assignment); err != nil {
			return nil, err
		}
		return nil, c.assign(assignment)
	case "unassign":
		c.unassign()
	case "resume":
		c.resume()
	case "poll":
		return c.poll(v.Token), nil
	case "follow":
		return c.follow(Position{v.Token, v.End}, v.Stored.store)
	case "write":
		return c.write(v.Slot, v.Stored.store)
	case "remove_garbage":
		return c.removeGarbage(func(log *counter, _ Slots) error { return v.Stored.store(log) })
	case "note_follower":
		c.noteFollower(Member(v.Member), Position(v.Position))
	case "drain":
		c.drain(v.Token, v.Successor)
	case "stop":
		c.stop(v.Token)
	case "give":
		return nil, c.give(r.cores[v.Receiver], v.Stored, time.Duration(v.Now))
	case "next_report":
		return c.nextReport(&pb.ProposedConfiguration{})
	case "check_followers":
		return c.checkFollowers(), nil
	case "take_progress":
		return c.takeProgress(), nil
	default:
		return nil, fmt.Errorf("unknown op %q", v.Op)
	}
	return nil, nil
}

func compareResult(got any, text jsontext.Value) error {
	isSame := true
	switch got := got.(type) {
	case bool:
		isSame = got == (text.Kind() == jsontext.KindTrue)
	case proto.Message:
		want := got.ProtoReflect().Type().Zero().Interface()
		if text.Kind() == jsontext.KindBeginObject {
			want = got.ProtoReflect().New().Interface()
			if err := protojson.Unmarshal(text, want); err != nil {
				return err
			}
		}
		isSame = proto.Equal(got, want)
	}
	if !isSame {
		return fmt.Errorf("the result is %v", got)
	}
	return nil
}

func (r *replay) compareState(number int, changed *copyState) error {
	if changed != nil {
		r.expected[number] = *changed
	}
	if got, want := stateOf(r.cores[number]), r.expected[number]; got != want {
		return fmt.Errorf("copy %d has %+v, want %+v", number, got, want)
	}
	return nil
}
