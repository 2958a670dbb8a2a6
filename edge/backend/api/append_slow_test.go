//go:build slow

package api

import (
	"strings"
	"sync/atomic"
	"testing"

	"hawser/tests/testkit"
)

func TestAppendDoesNotWaitForConfirmations(t *testing.T) {
	s := serveAppends(t, Config{}, false)
	held := make(chan func(), 100)
	var created atomic.Bool // the first append is sent alone
	s.states.setIntercept(func(store func() error, done func(error)) {
		err := store()
		if created.Swap(true) {
			held <- func() { done(err) }
		} else {
			done(err)
		}
	})
	text := strings.Repeat("x", 20*appendBytes)
	u := &upload{t: t, result: s.send(toKeyA, strings.NewReader(text))}
	testkit.Eventually(t, "several appends to be in flight", func() bool { return len(held) == maxAppendsInFlight })
	testkit.Stays(t, 2*appendInterval, "the number of appends in flight", func() bool {
		return len(held) == maxAppendsInFlight
	})
	s.states.setIntercept(nil)
	for range maxAppendsInFlight {
		(<-held)()
	}
	u.wants(200, "")
	s.holds(text, "done")
}
