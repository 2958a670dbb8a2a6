package appserver

import (
	"time"

	appapi "hawser/edge/backend/api"
	"hawser/edge/observe/host"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
)

const appRunbook = "api-calls-fail"

// appFailureKinds holds the log message and the runbook section for each kind of API
// failure.
var appFailureKinds = [...]host.FailureKind{
	appapi.FailureUnauthenticated: {Message: "rejecting API calls because the API key is missing or unknown", Runbook: appRunbook},
	appapi.FailureForbidden:       {Message: "rejecting API calls because the caller lacks permission", Runbook: appRunbook},
	appapi.FailureOverloaded:      {Message: "rejecting API calls because too many calls are in progress", Runbook: appRunbook},
	appapi.FailureUnavailable: {
		Message:   "API calls are failing or timing out because part of the cluster is unavailable",
		Runbook:   appRunbook,
		Transient: true,
	},
	appapi.FailureInternal: {Message: "API calls are failing with an internal error", Runbook: appRunbook},
	appapi.FailureEvicted:  {Message: "closing API connections because the connection limit has been reached", Runbook: appRunbook},
}

// appFailures tracks the failures of the application API. It is indexed by appapi.Failure.
type appFailures [len(appFailureKinds)]*host.Failures

func newAppFailures(log *conditions.Log, node string) (all appFailures) {
	for i, kind := range appFailureKinds {
		all[i] = host.NewFailures(kind, log, "node", node)
	}
	return all
}

// RecordFailure records a failed API call.
func (sv *Server) RecordFailure(at time.Time, kind appapi.Failure, cause error) {
	sv.failures[kind].Record(at, cause)
}

// Troubles returns a problem report for each kind of API failure that keeps occurring.
func (sv *Server) Troubles(now time.Time) (all []*clusterv1.Trouble) {
	for _, failures := range sv.failures {
		all = append(all, failures.Troubles(now)...)
	}
	return all
}
