package rpc

import "testing"

func TestOnlyTokensFromBeforeTheSessionAreAFloor(t *testing.T) {
	var tokens Tokens
	for _, step := range []struct {
		floor, token uint64
		group        string
		isAdmitted   bool
	}{
		{0, 9, "a", true},
		{0, 7, "a", true}, // Another session has heard of the successor first.
		{9, 7, "a", false},
		{9, 9, "a", true},
		{9, 7, "b", true},
	} {
		err := tokens.Admit(step.floor, step.group, step.token)
		if (err == nil) != step.isAdmitted {
			t.Errorf("%+v: %v", step, err)
		}
	}
	if floor := tokens.Floor(); floor != 9 {
		t.Errorf("the floor is %d, want 9", floor)
	}
}
