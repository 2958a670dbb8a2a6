package api

import (
	"context"
	"errors"
	"strings"

	appv1 "hawser/proto/app/v1"
	"hawser/proto/support/status"
)

// Regions is an optional interface of a Cluster that can be linked to other regions. Only Execute uses it.
type Regions interface {
	// IsLinked reports whether there is a link to a region, even if the link is down.
	IsLinked(region string) bool
	// SendEverywhere is like the Broker's SendUser or SendSession, but waits for the results of all regions.
	SendEverywhere(tenant, user, session string, data []byte, done func(delivered bool, err error))
}

// UnreachedError reports that an operation on a user or a session has succeeded except in the
// listed regions. A Broker or a Cluster returns it together with a valid result.
type UnreachedError []string

// Error returns the message for the caller.
func (e UnreachedError) Error() string {
	return "no confirmation from region " + strings.Join(e, ", ") +
		", which may host matching sessions; the request has taken effect in the other regions"
}

// Status returns the error status for a gateway, whose responses cannot list the regions.
func (e UnreachedError) Status() (code uint32, message string, temporary bool) {
	return status.Unavailable, e.Error(), true
}

// splitUnreached turns an UnreachedError into the field of a response. Other errors are unchanged.
func splitUnreached(err error) (*appv1.Unreached, error) {
	if regions, ok := errors.AsType[UnreachedError](err); ok {
		return &appv1.Unreached{Regions: regions}, nil
	}
	return nil, err
}

// reportUnreached is like splitUnreached, but keeps the error if the call came through a Gateway,
// because the APIs of other products cannot report a partial success.
func reportUnreached(ctx context.Context, err error) (*appv1.Unreached, error) {
	if isViaGateway(ctx) {
		return nil, err
	}
	return splitUnreached(err)
}
