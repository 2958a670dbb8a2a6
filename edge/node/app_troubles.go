package node

import (
	"time"

	appapi "hawser/edge/backend/api"
	"hawser/edge/observe/host"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
)

const appRunbook = "api-calls-fail"

// appFailureKinds describes each app.Failure to the operator.
var appFailureKinds = [...]host.FailureKind{
	appapi.FailureUnauthenticated: {Message: "API calls are rejected for a missing or unknown key", Runbook: appRunbook},
	appapi.FailureForbidden:       {Message: "API calls are rejected as forbidden", Runbook: appRunbook},
	appapi.FailureOverloaded:      {Message: "API calls are rejected at the concurrency limit", Runbook: appRunbook},
	appapi.FailureUnavailable:     {Message: "API calls fail or time out in the cluster", Runbook: appRunbook, Transient: true},
	appapi.FailureInternal:        {Message: "API calls fail with an internal error", Runbook: appRunbook},
	appapi.FailureEvicted:         {Message: "API connections are closed at the connection limit", Runbook: appRunbook},
}

// appFailures tracks the failures of the application API, indexed by app.Failure.
type appFailures [len(appFailureKinds)]*host.Failures

func newAppFailures(log *conditions.Log, node string) (all appFailures) {
	for i, kind := range appFailureKinds {
		all[i] = host.NewFailures(kind, log, "node", node)
	}
	return all
}

// reportAppFailure is the Report of app.Deps.
func (n *Node) reportAppFailure(kind appapi.Failure, cause error) {
	n.appFailures[kind].Record(time.Now(), cause)
}

// appTroubles returns a trouble for each kind of API failure that is sustained.
func (n *Node) appTroubles() (all []*clusterv1.Trouble) {
	for _, failures := range n.appFailures {
		all = append(all, failures.Troubles(time.Now())...)
	}
	return all
}
