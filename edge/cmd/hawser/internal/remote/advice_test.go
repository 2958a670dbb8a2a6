package remote

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/url"
	"strings"
	"testing"

	"hawser/cluster/admin/api"
)

// TestAdviceNamesCommands verifies that HTTP advice is translated to command-line advice.
// It uses the messages of released nodes.
func TestAdviceNamesCommands(t *testing.T) {
	for _, c := range []struct {
		reason        api.Reason
		message, want string
	}{
		{api.ReasonNotFound, "no such path /v1/journal/losses: see /v1/openapi.json", "older version"},
		{api.ReasonMethodNotAllowed, "POST is not a method of /v1/nodes/n1: want GET", "older version"},
		{api.ReasonBadRequest, `body: unknown field "abandon"`, "older version"},
		{api.ReasonNotFound, `there is no node "n9": list /v1/nodes for the ids there are`, "see hawser node ls"},
		{api.ReasonNotFound, `"n9" is not a voter: see /v1/raft/servers`, "see hawser raft servers"},
		{api.ReasonUnauthorized, "no such join token: make a new one with POST /v1/tokens", "with hawser token join"},
		{api.ReasonUnknownOutcome, "it may have happened: repeat it with the same Idempotency-Key", "check the result"},
		{api.ReasonUnknownOutcome, "request timed out; retry with the same Idempotency-Key", "check the result"},
	} {
		got := errorWithAdvice(api.Errorf(c.reason, "%s", c.message)).Error()
		if !strings.Contains(got, c.want) || strings.Contains(got, "/v1/") || strings.Contains(got, "Idempotency-Key") {
			t.Errorf("%s: got %q, want %q and no HTTP terms", c.message, got, c.want)
		}
	}
}

func TestRequestErrorNamesTheNode(t *testing.T) {
	err := new(Access).Explain(&url.Error{Op: "Get", URL: "https://n1:8090/v1/nodes?x=1", Err: context.Canceled})
	if want := "https://n1:8090: context canceled"; err.Error() != want || !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want %s", err, want)
	}
}

func TestUnknownAuthoritySuggestsCA(t *testing.T) {
	cause := &tls.CertificateVerificationError{Err: x509.UnknownAuthorityError{}}
	err := new(Access).Explain(&url.Error{Op: "Get", URL: "https://n1:8090/v1/nodes", Err: cause})
	if !strings.Contains(err.Error(), "with --ca or HAWSER_ADMIN_CA") {
		t.Errorf("got %v, want advice about --ca", err)
	}
}
