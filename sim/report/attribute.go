package report

import (
	"slices"
	"time"

	"hawser/proto/cause"
	"hawser/sim/event"
)

// Parties that can be responsible for a disconnect.
const (
	Fabric   = "fabric"   // hawser, its machines or NATS
	Operator = "operator" // planned maintenance
	Path     = "network"  // the network
	Client   = "client"
	Unknown  = "unknown" // no known explanation
)

// aftermath is the period after a fault during which disconnects are still attributed to
// the fault. The period is longer than the sum of the default ping interval and pong
// timeout, because some clients detect a fault only when they time out.
const aftermath = time.Minute

// clientCauses lists the close causes that are attributed to the client, no matter which
// side closes the connection.
var clientCauses = []cause.Code{cause.ProtocolError, cause.WrongDataType, cause.BadUTF8, cause.TooBig, cause.BadToken, cause.BadRequest, cause.TokenExpired,
	cause.Forbidden, cause.Replaced, cause.SlowConsumer, cause.RateLimited, cause.SessionLimit, cause.ConnectTimeout}

// responsibleParty returns the party responsible for a disconnect. If the close cause does
// not identify that party, responsibleParty considers recent faults.
func (c *Collector) responsibleParty(e *event.Event) string {
	row := cause.Of(cause.Code(e.Code))
	node := e.Node
	if node == "" {
		node = c.state.Client(e.Client).Node
	}
	felt := c.state.Faults.Affecting(node, e.Client, aftermath)
	switch {
	case int(row.Code) != e.Code:
		return Unknown
	case row.Who == cause.Client, slices.Contains(clientCauses, row.Code):
		return Client
	case row.Code == cause.Kicked, felt&event.Planned != 0 && (row.Code == cause.Shutdown || row.Code == cause.Moved):
		return Operator
	case felt&(event.ByNode|event.ByCluster|event.ByNATS) != 0:
		return Fabric
	case felt&event.ByNetwork != 0 || c.lossy && row.Who == cause.Network:
		return Path
	case felt&event.ByClient != 0:
		return Client
	case felt&event.Planned != 0:
		return Operator
	case row.Who == cause.Server && row.Code != cause.PongTimeout:
		return Fabric
	}
	return Unknown
}
