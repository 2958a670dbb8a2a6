package client

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

// TestTooLongForTheClient verifies that a publication that exceeds the client's size limit
// is replayed once after a reconnect. The client must then skip it and report a gap.
func TestTooLongForTheClient(t *testing.T) {
	const begin = `
		{"app":"connect"}
		{"dial":"a","url":"ws://hawser.test/ws/demo"}
		{"receive":"a","message":{"connect":{}}}
		{"send":"a","message":{"connected":{"session":"s1","resume_token":"r1","node":"n1"}},"answers":"connect"}
		{"event":"connected"}
		{"app":"subscribe","channel":"news"}
		{"receive":"a","message":{"subscribe":{"channel":"news"}}}
		{"send":"a","message":{"subscribed":{"channel":"news","recoverable":true,"position":{"incarnation":"i1","seq":5}}},"answers":"subscribe news"}
		{"event":"subscribed","channel":"news"}
		{"send":"a","message":LONG}
		{"receive":"a","closed":true}
		{"event":"suspended"}
		{"dial":"b","url":"ws://hawser.test/ws/demo"}
		{"receive":"b","message":{"connect":{"resume_token":"r1"}}}
		{"send":"b","message":{"connected":{"session":"s1","resume_token":"r2","node":"n1","resumed":true}},"answers":"connect"}
		{"event":"connected"}
		{"receive":"b","message":{"subscribe":{"channel":"news","since":{"incarnation":"i1","seq":5}}}}
		{"send":"b","message":{"subscribed":{"channel":"news","recoverable":true,"position":{"incarnation":"i1","seq":5},"recovered":true}},"answers":"subscribe news"}
		{"event":"resubscribed","channel":"news","recovered":true}
		{"send":"b","message":LONG}
		{"receive":"b","closed":true}
		{"event":"suspended"}
		{"dial":"c","url":"ws://hawser.test/ws/demo"}
		{"receive":"c","message":{"connect":{"resume_token":"r2"}}}
		{"send":"c","message":{"connected":{"session":"s1","resume_token":"r3","node":"n1","resumed":true}},"answers":"connect"}
		{"event":"connected"}
		{"receive":"c","message":{"subscribe":{"channel":"news"}}}
		{"send":"c","message":{"subscribed":{"channel":"news","recoverable":true,"position":{"incarnation":"i1","seq":7}}},"answers":"subscribe news"}
		{"event":"resubscribed","channel":"news","recovered":false}
		{"event":"gap","channel":"news","since":{"incarnation":"i1","seq":5},"from":{"incarnation":"i1","seq":7},"live":false}
		{"quiet":true}`
	bubble(t, func(t *testing.T, p Protocol) {
		const most = 2000 // bytes
		long := fmt.Sprintf(`{"publication":{"channel":"news","seq":6,"data":%q}}`, strings.Repeat("x", most))
		var steps []object
		for line := range strings.Lines(strings.TrimSpace(begin)) {
			var step object
			if err := json.Unmarshal([]byte(strings.Replace(line, "LONG", long, 1)), &step); err != nil {
				t.Fatal(err)
			}
			steps = append(steps, step)
		}
		stage := newStage(t, p, nil, false)
		stage.client.cfg.MaxMessageBytes = most
		stage.play(steps)
	})
}
