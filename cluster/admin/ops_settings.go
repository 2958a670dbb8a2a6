package admin

import (
	"context"
	"encoding/hex"
	"net/http"

	"hawser/cluster/admin/access"
	"hawser/cluster/admin/api"
	"hawser/cluster/ring"
	"hawser/cluster/settings"
)

// Settings connects the admin API to the shared settings.
type Settings interface {
	// Describe returns the versions in this node's copy, and asks each node which one it uses.
	Describe(ctx context.Context) (*api.Settings, error)
	// Export returns settings from this node's copy.
	Export(r api.ExportSettings) (*api.SettingsDocument, error)
	// Change has all running nodes validate a change, commits it and waits until they use it. It works only
	// on the leader.
	Change(ctx context.Context, r SettingsChange) (*api.SettingsOutcome, error)
}

// SettingsChange is a validated request to change the settings.
type SettingsChange struct {
	api.ChangeSettings
	Author  string
	Request string // the same for each retry of a request; may be empty
	DryRun  bool
}

// maxSettingsBodyBytes allows for the base64 encoding of the files.
const maxSettingsBodyBytes = (settings.MaxFileBytes + settings.MaxTextBytes) * 3 / 2

var settingsOperations = []operation{
	{
		id:      "getSettings",
		method:  http.MethodGet,
		path:    "/v1/settings",
		role:    access.Viewer,
		place:   here,
		tag:     "settings",
		summary: "List the recent versions of the shared settings, and the version that each node uses.",
		output:  api.Settings{},
		serve:   (*Server).getSettings,
	},
	{
		id:     "changeSettings",
		method: http.MethodPost,
		path:   "/v1/settings",
		role:   access.Admin,
		place:  onLeader,
		tag:    "settings",
		summary: "Validate new shared settings on every node, store them and wait until they are in effect. " +
			"The request supports Idempotency-Key.",
		input:     api.ChangeSettings{},
		output:    api.SettingsOutcome{},
		dry:       true,
		long:      true,
		unlimited: true,
		serve:     (*Server).changeSettings,
	},
	{
		id:     "exportSettings",
		method: http.MethodPost,
		path:   "/v1/settings-export",
		role:   access.Admin,
		place:  here,
		tag:    "settings",
		summary: "Get the text of the shared settings. The response can contain secrets, " +
			"so the request is recorded in the audit log.",
		input:   api.ExportSettings{},
		output:  api.SettingsDocument{},
		audited: true,
		serve:   (*Server).exportSettings,
	},
}

var errNoSettings = api.Errorf(api.ReasonUnsupported, "this node does not manage stored settings")

func (s *Server) getSettings(c *call) (any, error) {
	if s.deps.Settings == nil {
		return nil, errNoSettings
	}
	return s.deps.Settings.Describe(c.r.Context())
}

func (s *Server) exportSettings(c *call) (any, error) {
	var r api.ExportSettings
	if err := c.decode(&r); err != nil {
		return nil, err
	}
	if s.deps.Settings == nil {
		return nil, errNoSettings
	}
	return s.deps.Settings.Export(r)
}

// settingsAudit is what the audit log records of a change. It has no values, because they may be secret.
type settingsAudit struct {
	Reason  string   `json:"reason,omitempty"`
	Version uint64   `json:"version,omitempty"`
	Changed []string `json:"changed,omitempty"`
	Revoked []string `json:"revoked,omitempty"`
}

func (s *Server) changeSettings(c *call) (any, error) {
	r := SettingsChange{Author: c.actor.Name, DryRun: c.dryRun()}
	c.r.Body = http.MaxBytesReader(c.w, c.r.Body, maxSettingsBodyBytes)
	if err := c.decode(&r.ChangeSettings); err != nil {
		return nil, err
	}
	key, err := c.idempotencyKey(c.actor.Name)
	audit := new(settingsAudit)
	r.Request, c.detail = hex.EncodeToString(key), audit
	if err == nil {
		err = c.checkSettingsChange(r.ChangeSettings)
	}
	if err != nil {
		return nil, err
	}
	audit.Reason = r.Reason
	outcome, err := s.deps.Settings.Change(c.r.Context(), r)
	if err != nil {
		return nil, err
	}
	audit.Version, audit.Revoked = outcome.Version, outcome.Revoked
	for _, d := range outcome.Differences {
		audit.Changed = append(audit.Changed, d.Key)
	}
	return outcome, nil
}

func (c *call) checkSettingsChange(r api.ChangeSettings) error {
	hasText, cluster := r.Text != "", c.r.Header.Get(headerCluster)
	switch {
	case c.s.deps.Settings == nil:
		return errNoSettings
	case cluster != "" && cluster != c.view.State.GetClusterId():
		return api.Errorf(api.ReasonRefused, "wrong cluster: this is cluster %s, but the request is for %q",
			c.view.State.GetClusterId(), access.Clip(cluster))
	case c.r.Header.Get("If-Match") != "":
		return api.Errorf(api.ReasonBadRequest, `this operation does not support If-Match; use the field "if_version"`)
	case hasText == (r.Rollback || r.UseFiles), r.Rollback && r.UseFiles:
		return api.Errorf(api.ReasonInvalid, `exactly one of "text", "rollback" and "use_files" must be set`)
	case r.To != 0 && !r.Rollback, len(r.Files) > 0 && !hasText:
		return api.Errorf(api.ReasonInvalid, `"to" requires "rollback", and "files" requires "text"`)
	case r.Revoke && !hasText:
		return api.Errorf(api.ReasonInvalid, `"revoke" requires "text"`)
	case len(r.Reason) > ring.MaxTextBytes:
		return api.Errorf(api.ReasonInvalid, "the reason is %d bytes long, but the maximum is %d",
			len(r.Reason), ring.MaxTextBytes)
	case len(r.Text) > settings.MaxTextBytes:
		return api.Errorf(api.ReasonTooLarge, "the settings are %d bytes long, but the maximum is %d",
			len(r.Text), settings.MaxTextBytes)
	}
	return nil
}
