package sse

import (
	"strings"
	"testing"
)

func TestFollowerTracksStatePosition(t *testing.T) {
	s := newStory("a=old.7", "a")
	s.receive(connected)
	for _, step := range []struct{ frame, wantID string }{
		{`{"id":1,"subscribed":{"channel":"a","recoverable":true,"state":true}}`, "a=old.7"},
		{`{"state":{"channel":"a","incarnation":"old","seq":9,"more":true}}`, "a=old.7"},
		{`{"state":{"channel":"a","seq":9}}`, "a=old.9"},
		{`{"state":{"channel":"a","seq":10}}`, "a=old.10"},
		{`{"state":{"channel":"a","incarnation":"new","seq":2,"snapshot":true,"more":true}}`, "a="},
		{`{"state":{"channel":"a","seq":2,"more":true}}`, "a="},
		{`{"state":{"channel":"a","seq":3}}`, "a=new.3"},
	} {
		s.receive(step.frame)
		if want := "id: " + step.wantID + "\ndata: " + step.frame + "\n\n"; !strings.HasSuffix(s.response.Body.String(), want) {
			t.Fatalf("got %q, want it to end with %q", s.response.Body, want)
		}
	}
	if strings.Contains(s.response.Body.String(), "event: gap") {
		t.Errorf("a state channel reported a gap: %q", s.response.Body)
	}
}
