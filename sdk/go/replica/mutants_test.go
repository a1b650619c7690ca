package replica

import (
	"encoding/json/v2"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// mistake replaces one expression of the core.
type mistake struct{ name, file, right, wrong string }

// commonMistakes must fail the vectors.
var commonMistakes = []mistake{
	{"a poll does not raise the fence", "core.go", "max(c.fence, token)", "c.fence"},
	{"a poll does not end the lead", "core.go", "c.token() < token", "false"},
	{"a fenced leader is followed", "core.go", "leader.GetToken() != c.fence", "false"},
	{"a released tenure is led again", "core.go", "leader.GetToken() > c.stopped", "true"},
	{"a follower counts before it joins", "core.go", "position.Token != c.lead.token", "false"},
	{"the slowest follower decides", "core.go", "offsets[len(offsets)-count]", "offsets[0]"},
	{"only the old set acknowledges", "core.go", "change != nil && change.isJoint", "false"},
	{"a change waits for no sign of life", "core.go", "len(change.heard) < count", "false"},
	{"a new set may lack writes", "core.go", "reached >= change.barrier", "true"},
	{"slots are served while they move", "core.go", "c.givingStage() == abandoned", "true"},
	{"a handover is ignored", "core.go", "c.handover.token == c.lead.token", "false"},
	{"merged keys pass for garbage", "core.go", "c.lead.token == c.filled", "false"},
	{"a split skips an absent member", "giving.go", "len(joined) == all", "true"},
	{"a silent follower does not lag", "lag.go", "f.isLagging || f.waited >= lagChecks", "false"},
	{"a fenced copy leads", "core.go", "leader.GetToken() == c.fence", "true"},
	{"an emptied copy leads", "core.go", "hasMember(assignment.GetSet(), c.member)", "true"},
	{"a split skips a slow member", "giving.go", "slices.ContainsFunc(joined, lacksKeys)", "false"},
	{"any tenure takes slots", "giving.go", "receiver.token() != order.GetToken()", "false"},
	{"unsafe writes move", "giving.go", "c.acknowledged().Compare(giving.source) >= 0", "true"},
}

// rareMistakes must fail the tests in core_test.go.
var rareMistakes = []mistake{
	{"a slow copy is given up", "giving.go", "max(g.stalledSince-g.began, stallMin)", "stallMin"},
}

const pickSource = `package replica

import "os"

var planted = os.Getenv("PLANTED")

func pick[T any](name string, right, wrong T) T {
	if name == planted {
		return wrong
	}
	return right
}
`

// buildWithMistakes builds this package's tests once, so that $PLANTED chooses the mistake.
func buildWithMistakes(t *testing.T) string {
	t.Helper()
	sources := map[string]string{"pick.go": pickSource}
	for _, mistake := range slices.Concat(commonMistakes, rareMistakes) {
		if sources[mistake.file] == "" {
			text, err := os.ReadFile(mistake.file)
			must(t, err)
			sources[mistake.file] = string(text)
		}
		if count := strings.Count(sources[mistake.file], mistake.right); count != 1 {
			t.Fatalf("%s has %q %d times, want once", mistake.file, mistake.right, count)
		}
		choice := fmt.Sprintf("pick(%q, %s, %s)", mistake.name, mistake.right, mistake.wrong)
		sources[mistake.file] = strings.Replace(sources[mistake.file], mistake.right, choice, 1)
	}
	directory, replace := t.TempDir(), map[string]string{}
	for file, text := range sources {
		replace[file] = filepath.Join(directory, file)
		must(t, os.WriteFile(replace[file], []byte(text), 0o600))
	}
	text, err := json.Marshal(map[string]any{"Replace": replace})
	must(t, err)
	overlay, program := filepath.Join(directory, "overlay"), filepath.Join(directory, "test.exe")
	must(t, os.WriteFile(overlay, text, 0o600))
	build := exec.Command("go", "test", "-c", "-vet=off", "-overlay", overlay, "-o", program)
	if output, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	return program
}

func TestPlantedMistakesAreCaught(t *testing.T) {
	t.Parallel()
	program := buildWithMistakes(t)
	run := func(tests, planted string) (string, error) {
		command := exec.Command(program, "-test.run", tests)
		command.Env = append(os.Environ(), "PLANTED="+planted)
		output, err := command.CombinedOutput()
		return string(output), err
	}
	for tests, mistakes := range map[string][]mistake{
		"^TestCoreReplaysTheVectors$": commonMistakes,
		"^TestRare":                   rareMistakes,
	} {
		if output, err := run(tests, ""); err != nil {
			t.Fatalf("without a mistake: %v\n%s", err, output)
		}
		for _, mistake := range mistakes {
			if output, _ := run(tests, mistake.name); !strings.Contains(output, "differs") {
				t.Errorf("%s misses that %s:\n%s", tests, mistake.name, output)
			}
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
