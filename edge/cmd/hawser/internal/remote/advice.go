package remote

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"hawser/cluster/admin/api"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/node/config"
)

// commandWording rewrites the advice in admin API errors so that it refers to commands and
// flags instead of HTTP requests. It also recognizes the wording that older nodes use.
var commandWording = strings.NewReplacer(
	"list /v1/nodes for the ids there are", "see hawser node ls",
	"read /v1/raft/servers again", "run hawser raft servers again",
	"/v1/raft/servers", "hawser raft servers",
	"or remove it by force", "or use --force",
	"POST /v1/tokens", "hawser token join",
	"repeat it with the same Idempotency-Key", "check the result before you run the command again",
	"make another with another Idempotency-Key", "create another one",
	"ask again, or with consistency=stale", "run the command again",
	"; reads with consistency=stale work", "; commands that only read still work",
	"retry with the same Idempotency-Key", "check the result before you run the command again",
	"Retry with the same Idempotency-Key", "Check the result before you run the command again",
	"create a new one with a different Idempotency-Key", "create a new one",
	"retry, or use consistency=stale", "run the command again",
	"reads with consistency=stale still work", "read-only commands still work",
)

// errorWithAdvice converts a node's error response to an error that suggests what to do next.
func errorWithAdvice(refused *api.Error) error {
	if isUnknownRoute(refused) {
		return fmt.Errorf("%s: the node does not support this command, probably because it runs an older version; "+
			"check the versions with hawser node ls, then upgrade the node or select another node with --admin", refused.Reason)
	}
	said := fmt.Errorf("%s: %s", refused.Reason, commandWording.Replace(refused.Message))
	switch {
	case refused.Reason == api.ReasonUnauthorized:
		return fmt.Errorf("%w\npass a token with --token-file or %s, or a certificate with --cert and --key; to create a token, run hawser token admin", said, config.AdminTokenEnv)
	case refused.Reason == api.ReasonBadRequest && strings.HasPrefix(refused.Message, "unknown parameter "),
		refused.Reason == api.ReasonBadRequest && strings.HasPrefix(refused.Message, "body: unknown field "):
		return fmt.Errorf("%w\nthe node probably runs an older version that does not support one of the options; check its version with hawser node ls", said)
	case refused.Reason == api.ReasonInvalid || refused.Reason == api.ReasonBadRequest:
		return command.Usage(said)
	case refused.Temporary || refused.Code >= http.StatusInternalServerError:
		return fmt.Errorf("%w\n%s", said, commandWording.Replace(refused.Reason.Info().Sentence))
	}
	return said
}

// isUnknownRoute reports whether the error indicates that the node does not support the
// operation, rather than that the requested object does not exist.
func isUnknownRoute(refused *api.Error) bool {
	return refused.Reason == api.ReasonMethodNotAllowed || refused.Reason == api.ReasonNotFound && strings.HasPrefix(refused.Message, "no such path ")
}

// withoutPath removes the method and path from an HTTP request error, leaving only the
// node's address.
func withoutPath(err error) error {
	var request *url.Error
	if !errors.As(err, &request) {
		return err
	}
	u, parseErr := url.Parse(request.URL)
	if parseErr != nil {
		return err
	}
	return rewordedError{strings.ReplaceAll(err.Error(), fmt.Sprintf("%s %q", request.Op, request.URL), u.Scheme+"://"+u.Host), err}
}

type rewordedError struct {
	text  string
	cause error
}

// Error implements error.
func (e rewordedError) Error() string { return e.text }

// Unwrap returns the original error.
func (e rewordedError) Unwrap() error { return e.cause }
