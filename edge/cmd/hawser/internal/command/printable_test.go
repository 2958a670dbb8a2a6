package command

import (
	"encoding/json"
	"errors"
	"io"
	"testing"
)

func TestPrintable(t *testing.T) {
	for _, c := range []struct{ text, want string }{
		{`{"text":"grüße 👩‍🚀 שלום"}`, `{"text":"grüße 👩‍🚀 שלום"}`},
		{"\x1b[2J\x1b]0;title\a", `\u001b[2J\u001b]0;title\u0007`},
		{"a\r\nb\tc\x7f", `a\r\nb\tc\u007f`},
		{"\u009b31m\u0085", `\u009b31m\u0085`},
		{"\x9b31m\xff", `\x9b31m\xff`},
		{"user\u202egnp.exe\u2066\u200f\u061c\u2028", `user\u202egnp.exe\u2066\u200f\u061c\u2028`},
		{"�", "�"},
		{"", ""},
	} {
		if got := Printable(c.text); got != c.want {
			t.Errorf("%q: got %s, want %s", c.text, got, c.want)
		}
	}
	var before, after string
	value := "\"a\u009b\u202e\u007f\""
	if err := errors.Join(json.Unmarshal([]byte(value), &before), json.Unmarshal([]byte(Printable(value)), &after)); err != nil || before != after {
		t.Errorf("the value of %q became %q: %v", before, after, err)
	}
	if !errors.Is(Error(io.EOF), io.EOF) || Error(nil) != nil {
		t.Error("the error underneath is gone, or none became one")
	}
}
