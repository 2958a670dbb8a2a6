package operate

import (
	"cmp"
	"fmt"

	"hawser/cluster/admin/api"
	"hawser/cluster/tenants"
	"hawser/proto/support/secret"
)

// completePusherApp adds the credentials that neither the settings nor the stored app have.
func completePusherApp(settings api.TenantSettings, stored tenants.PusherApp, change *tenantChange) {
	given, isObject := settings["pusher"].(map[string]any)
	if !isObject && settings["pusher"] != nil {
		return // the cluster reports the invalid value
	}
	complete := func(key, stored, random string) (generated string) {
		if given[key] != nil || stored != "" {
			return ""
		}
		setKey(settings, "pusher."+key, random)
		return random
	}
	random, typed := tenants.NewPusherApp(), typedSettings(settings).Pusher
	change.PusherID = cmp.Or(complete("id", stored.ID, random.ID), typed.ID, stored.ID)
	change.PusherKey = cmp.Or(complete("key", stored.Key, random.Key), typed.Key, stored.Key)
	change.PusherSecret = complete("secret", stored.Secret.Reveal(), random.Secret.Reveal())
}

// rotatePusherSecret returns the patch for "tenant rotate-secret --pusher".
func rotatePusherSecret(
	name string,
	app tenants.PusherApp,
	revoke bool,
	change *tenantChange,
) (api.TenantSettings, error) {
	change.PusherSecret = tenants.NewPusherApp().Secret.Reveal()
	patch := map[string]any{"secret": change.PusherSecret, "previous_secret": app.Secret}
	switch {
	case app.ID == "":
		return nil, fmt.Errorf(`tenant %s has no Pusher app; run "hawser tenant set %[1]s --pusher" to create one`,
			name)
	case revoke:
		patch["previous_secret"] = nil
	case app.PreviousSecret != "":
		return nil, fmt.Errorf("the previous rotation is not finished; "+
			"once no backend uses the previous secret anymore, "+
			`run "hawser tenant set %s --unset pusher.previous_secret", or use --revoke`, name)
	}
	return api.TenantSettings{"pusher": patch}, nil
}

func readSecretFile(path string) (any, error) { return secret.Text("").OrFile(path) }
