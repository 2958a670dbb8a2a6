package sse

import (
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
)

func TestCheckQuery(t *testing.T) {
	for text, want := range map[string]string{
		"channel=a&lastEventID=1&lastEventId=1&recover=latest&filter={}":            "",
		"channel=a&_=17&t=1&r=0.5&1766000000&cache=no&evs_preamble=2056&channelId=": "",
		"channel=a&filters={}":      `\"filter\"`,
		"channel=a&recovery=latest": `\"recover\"`,
		"channel=a&last_event_id=1": `\"lastEventId\"`,
		"channel=a&Last-Event-ID=1": `\"lastEventId\"`,
		"channel=a&chanenl=b":       `\"channel\"`,
		"channel[]=a":               `\"channel\"`,
		"channel=a&history=20":      "not supported",
		"channel=room.*,chat":       "room.*,chat",
		"":                          "(got 0)",
	} {
		query, _ := url.ParseQuery(text)
		w := httptest.NewRecorder()
		if refusal := checkQuery(query); refusal != nil {
			refusal.Respond(w)
		}
		if (w.Code == 400) != (want != "") || !strings.Contains(w.Body.String(), want) {
			t.Errorf("%s: got %d %s, want %q", text, w.Code, w.Body, want)
		}
	}
}
