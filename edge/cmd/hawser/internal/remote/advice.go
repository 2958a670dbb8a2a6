package remote

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"hawser/cluster/admin/api"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/node/config"
)

const checkResult = "Check the result before you run the command again."

// commandAdvice replaces the explanations in api.Reasons that refer to headers or parameters.
var commandAdvice = map[api.Reason]string{
	api.ReasonForwardFailed:  "This node could not reach the leader. A change may or may not have been applied. " + checkResult,
	api.ReasonLeaderChanged:  "The leader changed during the request. " + checkResult,
	api.ReasonUnknownOutcome: "Contact with the leader was lost or the request timed out, so the command may or may not have been applied. " + checkResult,
	api.ReasonNoLeader: "The cluster has no leader. A majority of the voters must be running. " +
		"Until a leader is elected, changes to nodes, placement, tenants and settings are refused, but read-only commands still work.",
}

// errorWithAdvice converts a node's error response to an error that suggests what to do next.
func errorWithAdvice(refused *api.Error) error {
	if refused.Unknown == api.UnknownOperation {
		return fmt.Errorf("%s: the node does not support this command, probably because it runs an older version; "+
			"check the versions with hawser node ls, then upgrade the node or select another node with --admin", refused.Reason)
	}
	said := fmt.Errorf("%s: %s", refused.Reason, WithFlags(refused.Message))
	switch {
	case refused.Reason == api.ReasonUnauthorized:
		return fmt.Errorf("%w\npass a token with --token-file or %s, or a certificate with --cert and --key; to create a token, run hawser token admin", said, config.AdminTokenEnv)
	case refused.Unknown == api.UnknownOption:
		return fmt.Errorf("%w\nthe node probably runs an older version that does not support one of the options; check its version with hawser node ls", said)
	case refused.Reason == api.ReasonInvalid || refused.Reason == api.ReasonBadRequest:
		return command.Usage(said)
	case refused.Temporary || refused.Code >= http.StatusInternalServerError:
		return fmt.Errorf("%w\n%s", said, cmp.Or(commandAdvice[refused.Reason], refused.Reason.Info().Sentence))
	}
	return said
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
