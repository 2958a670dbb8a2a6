package remote

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
)

// explainResponse returns the text that a command prints if a node responds with the given error.
func explainResponse(t *testing.T, e *api.Error) string {
	t.Helper()
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(e.Code)
		json.NewEncoder(w).Encode(api.Failure{Error: *e})
	}))
	defer node.Close()
	c, err := adminclient.New(adminclient.Config{URLs: []string{node.URL}, Attempts: 1})
	if err != nil {
		t.Fatal(err)
	}
	_, err = c.Nodes(t.Context())
	return new(Access).Explain(err).Error()
}

func TestOlderNodeIsRecognizedInAnyWording(t *testing.T) {
	for reason, part := range map[api.Reason]api.Unknown{api.ReasonNotFound: api.UnknownOperation, api.ReasonBadRequest: api.UnknownOption} {
		if got := explainResponse(t, api.Errorf(reason, "reworded").WithUnknown(part)); !strings.Contains(got, "older version") {
			t.Errorf("unknown %s: got %q, want advice about an older version", part, got)
		}
		if got := explainResponse(t, api.Errorf(reason, "reworded")); strings.Contains(got, "older version") {
			t.Errorf("%s: got %q for an ordinary error", reason, got)
		}
	}
}

func TestNoAdviceMentionsHeadersOrParameters(t *testing.T) {
	for _, info := range api.Reasons {
		if got := errorWithAdvice(api.Errorf(info.Reason, "failed")).Error(); strings.Contains(got, "Idempotency-Key") || strings.Contains(got, "consistency=") {
			t.Errorf("%s: got %q", info.Reason, got)
		}
	}
}

// TestFlagWording fails if a node's message changes, so that the command line would no longer name its flag.
func TestFlagWording(t *testing.T) {
	var sources strings.Builder
	for _, name := range []string{
		"cluster/admin/ops_core.go", "cluster/admin/ops_enroll.go", "cluster/admin/stop.go",
		"cluster/backup/configuration.go", "cluster/backup/format.go", "cluster/membership/natsgroup.go",
		"edge/node/backends/outbox.go", "edge/node/settings/change.go", "edge/node/settings/effects.go",
		"edge/protocols/pusher/pushernode/tenant.go",
	} {
		text, err := os.ReadFile("../../../../../" + name)
		if err != nil {
			t.Fatal(err)
		}
		sources.WriteString(strings.ReplaceAll(string(text), `\"`, `"`))
	}
	for pair := range slices.Chunk(flagWording, 2) {
		if !strings.Contains(sources.String(), pair[0]) {
			t.Errorf("no message contains %s", pair[0])
		}
		got := errorWithAdvice(api.Errorf(api.ReasonConflict, "%s", pair[0])).Error()
		if !strings.HasSuffix(got, pair[1]) || !strings.Contains(got, "--") {
			t.Errorf("%s: got %q, want a flag", pair[0], got)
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
