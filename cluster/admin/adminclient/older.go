package adminclient

import (
	"strings"

	"hawser/cluster/admin/api"
)

// This file converts the errors of release 0.3.0 and earlier to their current form. No other
// code depends on the wording of a message, so the file can be deleted once those releases are no
// longer supported.

// olderPrefixes identifies the errors for which older nodes do not set api.Error.Unknown.
var olderPrefixes = []struct {
	reason  api.Reason
	prefix  string
	unknown api.Unknown
}{
	{api.ReasonMethodNotAllowed, "", api.UnknownOperation},
	{api.ReasonNotFound, "no such path ", api.UnknownOperation},
	{api.ReasonBadRequest, "unknown parameter ", api.UnknownOption},
	{api.ReasonBadRequest, "body: unknown field ", api.UnknownOption},
}

// olderWording replaces advice that applies only to callers who send HTTP requests themselves.
var olderWording = strings.NewReplacer(
	"list /v1/nodes for the ids there are", "see hawser node ls",
	"read /v1/raft/servers again", "run hawser raft servers again",
	"/v1/raft/servers", "hawser raft servers",
	"or remove it by force", "or use --force",
	"POST /v1/tokens", "hawser token join",
	"repeat it with the same Idempotency-Key", "check the result before you retry",
	"retry with the same Idempotency-Key", "check the result before you retry",
	" with another Idempotency-Key", "",
	" with a different Idempotency-Key", "",
	", or with consistency=stale", "",
	", or use consistency=stale", "",
)

// convertOlderError updates an error that may come from an older node.
func convertOlderError(e *api.Error) {
	for _, p := range olderPrefixes {
		if e.Reason == p.reason && strings.HasPrefix(e.Message, p.prefix) {
			e.Unknown = p.unknown
			return
		}
	}
	e.Message = olderWording.Replace(e.Message)
}
