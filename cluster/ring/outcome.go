package ring

import (
	"fmt"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/names"
)

// outcome is the result of a command before the state's version is attached. The message is
// used only for display, so its wording may differ between releases.
type outcome struct {
	code    clusterv1.Code
	message string
}

// done is the outcome of a command that has changed the cluster state. With any other
// outcome, the state is unchanged.
var done = outcome{code: clusterv1.Code_CODE_OK}

// unchanged is the outcome of a command that had nothing to do, because the cluster state
// was already as requested.
var unchanged = outcome{code: clusterv1.Code_CODE_UNCHANGED}

func (o outcome) ok() bool { return o.code == clusterv1.Code_CODE_OK }

func (o outcome) result(s *clusterv1.State) *clusterv1.Result {
	return &clusterv1.Result{Code: o.code, Message: o.message, ModifyIndex: s.GetModifyIndex(), Version: s.GetVersion()}
}

// IsDone reports whether a command succeeded, including the case where there was nothing to
// change.
func IsDone(r *clusterv1.Result) bool { return r.GetCode() <= clusterv1.Code_CODE_UNCHANGED }

func invalidOutcome(format string, args ...any) outcome {
	return outcome{clusterv1.Code_CODE_INVALID, fmt.Sprintf(format, args...)}
}

func notFound(format string, args ...any) outcome {
	return outcome{clusterv1.Code_CODE_NOT_FOUND, fmt.Sprintf(format, args...)}
}

func conflictOutcome(format string, args ...any) outcome {
	return outcome{clusterv1.Code_CODE_CONFLICT, fmt.Sprintf(format, args...)}
}

func forbiddenOutcome(format string, args ...any) outcome {
	return outcome{clusterv1.Code_CODE_FORBIDDEN, fmt.Sprintf(format, args...)}
}

func unsupportedOutcome(format string, args ...any) outcome {
	return outcome{clusterv1.Code_CODE_UNSUPPORTED, fmt.Sprintf(format, args...)}
}

// nodeNotFound returns the outcome of a command that refers to an unknown node.
func nodeNotFound(id string) outcome {
	return notFound("node %s not found; run hawser node ls to see the valid node IDs", quote(id))
}

// quote truncates and quotes untrusted text so that it is safe to print.
func quote(s string) string { return fmt.Sprintf("%q", names.Clip(s)) }
