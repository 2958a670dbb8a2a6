package scenario

import (
	"strings"
	"testing"
)

func TestConfirmationArguments(t *testing.T) {
	s, err := Parse("test", []byte("scenario test\ntier S3\nnodes 3 embedded proxied\nclients 2 fresh=2/s\napp channels=fire confirm"))
	if err == nil {
		s, err = Parse("printed", []byte(s.String()))
	}
	if err != nil {
		t.Fatal(err)
	}
	if !s.Proxied || s.Clients[0].Fresh != 2 || !s.Apps[0].Confirm {
		t.Errorf("an argument was lost:\n%s", s)
	}
	for line, want := range map[string]string{
		"nodes 3 proxied":                      `requires the "embedded" argument`,
		"clients 2 kind=slow-reader fresh=1/s": "cannot use fresh channels",
		"app confirm":                          "requires channels=fire",
	} {
		if _, err := Parse("test", []byte("scenario test\nclients 1\n"+line)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", line, err, want)
		}
	}
}
