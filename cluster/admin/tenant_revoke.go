package admin

import (
	"hawser/cluster/admin/api"
	"hawser/cluster/tenants"
	clusterv1 "hawser/proto/cluster/v1"
)

var paramRevoke = parameter{
	name: "revoke",
	kind: "boolean",
	text: "If true, the signing secrets, public keys, Pusher secrets, API keys and NATS passwords that the change " +
		"removes never become valid again.",
}

func settingsIn(put *clusterv1.PutTenant) tenants.Settings {
	return settingsOf(&clusterv1.TenantRecord{Document: put.GetDocument()})
}

// checkRevoked returns an error if a command, which may be nil, gives a tenant a revoked credential.
func (c *call) checkRevoked(put *clusterv1.PutTenant, old *clusterv1.TenantRecord) error {
	if put == nil {
		return nil
	}
	if name := tenants.RevokedIn(c.view.State).FindAdded(settingsOf(old), settingsIn(put)); name != "" {
		return api.Errorf(api.ReasonInvalid,
			"%s was revoked and can never be used again; the settings are probably outdated", name)
	}
	return nil
}
