package admin

import (
	"errors"
	"fmt"
	"slices"

	"hawser/cluster/admin/api"
	"hawser/cluster/ring"
	"hawser/cluster/tenants"
	clusterv1 "hawser/proto/cluster/v1"
)

// revokedKey is the key of tenants.Settings.Revoked, which the API hides.
const revokedKey = "revoked"

var paramRevoke = parameter{
	name: "revoke",
	kind: "boolean",
	text: "If true, the signing secrets, Pusher secrets, API keys and NATS passwords that the change removes never become valid again.",
}

// revokeRemoved adds the credentials that a change removes to the new document's list of revoked ones. During an upgrade
// it only returns a warning, because removing a leaked credential must always be possible.
func (c *call) revokeRemoved(put *clusterv1.PutTenant, old *clusterv1.TenantRecord) (warnings []string, err error) {
	next := tenants.FromRecord(&clusterv1.TenantRecord{Document: put.GetDocument()}).Settings
	marked := next.RevokeRemoved(settingsOf(old))
	if slices.Equal(marked.Revoked, next.Revoked) {
		return nil, nil
	}
	raised, err := c.raiseCommandSet(ring.RevocationSet, "permanent revocations")
	if refusal, ok := errors.AsType[*api.Error](err); ok && refusal.Reason == api.ReasonUnsupported {
		return []string{"the credential is removed, but a restore or an outdated file could bring it back, because " + refusal.Message}, nil
	}
	put.Document = marked.Encode()
	if raised {
		warnings = []string{fmt.Sprintf("the first revoked credential enables Raft command set %d, so nodes cannot be downgraded to 0.4.0", ring.RevocationSet)}
	}
	return warnings, err
}
