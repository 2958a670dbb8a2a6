package scenario

import (
	"strings"
	"testing"
)

func TestStateArguments(t *testing.T) {
	s, err := Parse("x.sim", []byte("scenario x\nclients 9 state=2 update=30/m\napp answers=2/s\n"))
	if err != nil {
		t.Fatal(err)
	}
	if s, err = Parse("x.sim", []byte(s.String())); err != nil {
		t.Fatal(err)
	}
	if c := s.Clients[0]; c.State != 2 || c.Update != 0.5 || s.Apps[0].Answers != 2 {
		t.Errorf("got %+v and %+v after printing and parsing, want 2 channels, 0.5 updates and 2 answers per second", c, s.Apps[0])
	}
	for line, want := range map[string]string{
		"clients 9 update=1/s":              `requires the "state" argument`,
		"clients 9 state=1 kind=never-pong": "cannot watch state channels",
		"clients 9 state=1 kind=nobody":     "nobody",
	} {
		if _, err := Parse("x.sim", []byte("scenario x\n"+line+"\n")); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", line, err, want)
		}
	}
}
