//go:build slow

package auth

import (
	"testing"

	"hawser/tests/testkit"
)

// TestNeverFetched verifies that tokens wait for the first fetch and are rejected with 503
// if that fetch fails.
func TestNeverFetched(t *testing.T) {
	pair := newPair(t, ES256)
	server := newKeyServer(t)
	server.fail()
	v := newVerifier(t, server.config(), Options{Clock: newTestClock()})
	early := verify(t, v, "demo", signPair(t, pair)) // before Open
	if len(early) > 0 {
		t.Fatal("answered before Open")
	}
	v.Open(t.Context())
	wantReason(t, (<-early).err, ReasonKeysUnavailable, true)
	unnamed := sign(t, ES256, pair.Private, nil, goodClaims())
	wantReason(t, verifySoon(t, v, unnamed), ReasonKeysUnavailable, true)
	server.publish(pair)
	testkit.Eventually(t, "the retry finds the set", func() bool { return v.Stats().Keys == 1 })
	if _, err := verifyNow(t, v, "demo", signPair(t, pair)); err != nil {
		t.Fatal(err)
	}
	if _, err := verifyNow(t, v, "demo", unnamed); err != nil {
		t.Fatal(err)
	}
}
