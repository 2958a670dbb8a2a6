package admin

import (
	"net/http"

	"hawser/cluster/admin/access"
	"hawser/cluster/admin/api"
)

// place specifies which node executes an operation.
type place uint8

const (
	here     place = iota // on the node that receives the request
	reading               // locally or on the leader, depending on the consistency parameter
	onLeader              // on the leader
)

// operation is one row of the route table. It contains all the information needed to route
// a request, validate it and describe it in the OpenAPI document.
type operation struct {
	id         string // OpenAPI operationId, which is also logged as the action in the audit log
	method     string
	path       string      // may contain path parameters such as {id}
	role       access.Role // minimum required role
	place      place
	tag        string // section of the OpenAPI document
	summary    string
	query      []parameter
	input      any    // zero value of the JSON request body, or nil
	output     any    // zero value of the JSON response body, or nil if the response is not JSON
	media      string // media type of a non-JSON response
	inputMedia string // media type of a non-JSON request body
	command    bool   // whether the operation is a Raft command; commands support dry_run, If-Match and Idempotency-Key
	dry        bool   // whether the operation supports dry_run even though it is not a Raft command
	long       bool   // whether the operation is exempt from Config.Timeout
	unlimited  bool   // whether the request body may have any size
	audited    bool   // whether the operation makes a change without involving the leader
	serve      func(s *Server, c *call) (any, error)
}

// isWrite reports whether the operation makes a change and must therefore be audited.
func (o *operation) isWrite() bool {
	return o.method != http.MethodGet && (o.place == onLeader || o.audited)
}

// parameter describes a query parameter.
type parameter struct {
	name     string
	kind     string // string, integer, boolean or duration
	required bool
	text     string
	enum     []string
}

var (
	paramConsistency = parameter{
		name: "consistency",
		kind: "string",
		enum: []string{"stale", "leader", "linearizable"},
		text: "The required freshness of the response. By default, the leader responds if there is one. " +
			"Otherwise, this node responds from its own state. With \"stale\", this node always responds, " +
			"even without a quorum. With \"leader\", the leader responds. With \"linearizable\", " +
			"the response reflects every previously acknowledged change. " +
			"The last two levels fail with status 503 if there is no leader.",
	}
	paramDryRun = parameter{
		name: "dry_run",
		kind: "boolean",
		text: "If 1, validate the request against the current state and return its effect without changing anything.",
	}
	paramTenant = parameter{
		name:     "tenant",
		kind:     "string",
		required: true,
		text:     "The tenant that the session belongs to.",
	}
	paramSession = parameter{name: "session", kind: "string", required: true, text: "The ID of the session."}
)

// allParameters returns all query parameters that o accepts.
func (o *operation) allParameters() []parameter {
	all := o.query
	if o.place == reading {
		all = append(all[:len(all):len(all)], paramConsistency)
	}
	if o.command || o.dry {
		all = append(all[:len(all):len(all)], paramDryRun)
	}
	return all
}

// operationTable returns the route table in documentation order.
func operationTable() []operation {
	var all []operation
	parts := [][]operation{
		clusterOperations, ringOperations, nodeOperations, sessionOperations, channelOperations, retiredOperations,
		settingsOperations, tenantOperations, regionOperations, webhookOperations,
		outboxOperations, rebalanceOperations, backupOperations, raftOperations, tokenOperations,
		keyOperations, enrollOperations, otherOperations,
	}
	for _, part := range parts {
		all = append(all, part...)
	}
	return all
}

// checkQuery validates the query parameters. It rejects unknown parameters, so that a
// misspelled dry_run cannot cause a real change.
func (o *operation) checkQuery(r *http.Request) *api.Error {
	known := o.allParameters()
	values := r.URL.Query()
	for name := range values {
		if !hasParameter(known, name) {
			return api.Errorf(api.ReasonBadRequest, "unknown parameter %q; accepted parameters: %s",
				access.Clip(name), parameterNames(known)).WithUnknown(api.UnknownOption)
		}
	}
	for _, p := range known {
		if err := p.check(values[p.name]); err != nil {
			return err
		}
	}
	return nil
}
