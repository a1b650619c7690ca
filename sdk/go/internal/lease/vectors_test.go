package lease

import (
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	pb "quorate.dev/sdk/go/quoratev1"
)

// line is one line of sdk/vectors/lease.jsonl.
type line struct {
	Op       string         `json:"op"`
	Name     string         `json:"name"`
	DriftPPM uint32         `json:"drift_ppm"`
	Now      int64          `json:"now"`
	Message  jsontext.Value `json:"message"`
	Tenure   jsontext.Value `json:"tenure"`

	Seq      uint64   `json:"seq"`
	Accepted bool     `json:"accepted"`
	Believed []string `json:"believed"`
	Events   []event  `json:"events"`
	State    *state   `json:"state"`
}

type event struct {
	Kind      Kind   `json:"kind"`
	Tenure    string `json:"tenure"`
	Token     uint64 `json:"token"`
	Successor string `json:"successor"`
}

type state struct {
	ValidUntil int64             `json:"valid_until"`
	Processed  uint64            `json:"processed"`
	Leads      map[string]uint64 `json:"leads"`
}

func TestCoreReplaysTheVectors(t *testing.T) {
	text, err := os.ReadFile("../../../vectors/lease.jsonl")
	must(t, err)
	var core *Core
	var want state
	for number, text := range bytes.Split(bytes.TrimSpace(text), []byte("\n")) {
		var step line
		must(t, json.Unmarshal(text, &step, json.RejectUnknownMembers(true)))
		if step.Op == "new" {
			core, want = New(step.DriftPPM), state{}
		}
		if step.State != nil {
			want = *step.State
		}
		result, wantResult := apply(t, core, step)
		got, want := fmt.Sprint(result, stateOf(core)), fmt.Sprint(wantResult, want)
		if got != want {
			t.Fatalf("the core differs at line %d: %s\n got %s\nwant %s", number+1, text, got, want)
		}
	}
}

// apply returns the result of a line, and the expected one.
func apply(t *testing.T, core *Core, step line) (got, want any) {
	now := time.Duration(step.Now)
	switch step.Op {
	case "new":
	case "widen_drift":
		core.WidenDrift(step.DriftPPM)
	case "keep_alive_sent":
		return core.KeepAliveSent(now), step.Seq
	case "receive":
		var down pb.NodeDown
		must(t, protojson.Unmarshal(step.Message, &down))
		return core.Receive(&down) && down.GetReplicaDirective() != nil, step.Accepted
	case "release":
		var id pb.TenureId
		must(t, protojson.Unmarshal(step.Tenure, &id))
		core.Release(KeyOf(&id))
	case "close":
		core.Close()
	case "check":
		var believed []string
		if now < core.ValidUntil() {
			believed = slices.Sorted(maps.Keys(stateOf(core).Leads))
		}
		return believed, step.Believed
	case "poll":
		var events []event
		for _, polled := range core.Poll(now) {
			events = append(events,
				event{polled.Kind, nameOf(polled.Key), polled.Token, polled.Successor})
		}
		slices.SortStableFunc(events, func(a, b event) int {
			return cmp.Compare(a.Tenure, b.Tenure)
		})
		return events, step.Events
	default:
		t.Fatalf("unknown op %q", step.Op)
	}
	return nil, nil
}

func stateOf(core *Core) state {
	leads := map[string]uint64{}
	for key, held := range core.tenures {
		if core.Leads(key) {
			leads[nameOf(key)] = held.token
		}
	}
	return state{int64(core.ValidUntil()), core.Processed(), leads}
}

func nameOf(key Key) string {
	if key == (Key{}) {
		return ""
	}
	return fmt.Sprintf("%s#%d#%d", key.Group, key.Incarnation, key.Number)
}

func TestVectorsCatchPlantedMistakes(t *testing.T) {
	for _, mistake := range []struct{ name, file, right, wrong string }{
		{"counts from the newest keep-alive", "lease.go", "sent +", "max(sent, c.sent[c.seq]) +"},
		{"leaves out the drift", "lease.go", "min(c.driftPPM, million)", "0"},
		{"extends before the directive", "lease.go", "if needs <= c.processed", "if true"},
		{"revives a released tenure", "directives.go", "known.stopped,", "false,"},
	} {
		t.Run(mistake.name, func(t *testing.T) {
			source, err := os.ReadFile(mistake.file)
			must(t, err)
			if count := strings.Count(string(source), mistake.right); count != 1 {
				t.Fatalf("%s has %q %d times, want once", mistake.file, mistake.right, count)
			}
			planted, overlay := filepath.Join(t.TempDir(), "go"), filepath.Join(t.TempDir(), "json")
			source = bytes.Replace(source, []byte(mistake.right), []byte(mistake.wrong), 1)
			must(t, os.WriteFile(planted, source, 0o600))
			must(t, os.WriteFile(overlay,
				fmt.Appendf(nil, `{"Replace": {%q: %q}}`, mistake.file, planted), 0o600))
			replay := exec.Command("go", "test", "-vet=off", "-overlay", overlay, "-run", "Replays")
			if output, _ := replay.CombinedOutput(); !bytes.Contains(output, []byte("differs at")) {
				t.Errorf("the vectors miss it:\n%s", output)
			}
		})
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
