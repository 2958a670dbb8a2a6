package settings

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"

	"hawser/cluster/admin/api"
	"hawser/cluster/settings"
	"hawser/edge/node/config"
)

// Describe implements admin.Settings.
func (s *Service) Describe(ctx context.Context) (*api.Settings, error) {
	h, err := s.readCopy()
	if err != nil {
		return nil, err
	}
	d := &api.Settings{Version: h.Current().Number, Stored: h.Current().IsStored, Nodes: s.inquire(ctx)}
	for _, v := range slices.Backward(h.Versions) {
		d.Versions = append(d.Versions, api.SettingsVersion{
			Version: v.Number,
			Stored:  v.IsStored,
			Author:  v.Author,
			Time:    v.Time,
			Reason:  v.Reason,
			Changed: v.Changed,
		})
	}
	return d, nil
}

func (s *Service) readCopy() (settings.History, error) {
	if err := s.feed.Ready(); err != nil {
		return settings.History{}, api.Errorf(api.ReasonUnavailable, "%v", err)
	}
	return settings.Read(s.feed.Records())
}

// Export implements admin.Settings.
func (s *Service) Export(r api.ExportSettings) (*api.SettingsDocument, error) {
	h, err := s.readCopy()
	if err != nil {
		return nil, err
	}
	v := h.Current()
	if r.Version != 0 && r.Version != v.Number {
		if v, err = findVersion(h, r.Version); err != nil {
			return nil, err
		}
		if !v.IsStored {
			return nil, api.Errorf(api.ReasonNotFound, "version %d has no settings, because the nodes used their own files", v.Number)
		}
	}
	d, err := s.documentOf(h, v)
	if err != nil {
		return nil, err
	}
	// The text is formatted again even with its secrets, because an earlier release may have stored
	// its default rule, which would open all channels if the operator applied it.
	c, err := config.ParseShared(d.Text, nil)
	if err != nil {
		return nil, err
	}
	var redact config.Redactor
	if !r.Secrets {
		redact = s.redactorOf(c)
	}
	if d.Text, err = c.FormatShared(redact); err != nil {
		return nil, err
	}
	if !r.Files {
		d.Files = nil
	}
	return &api.SettingsDocument{Version: v.Number, Stored: v.IsStored, Text: d.Text, Files: d.Files}, nil
}

func findVersion(h settings.History, number uint64) (settings.Version, error) {
	v, found := h.Find(number)
	if !found {
		return v, api.Errorf(api.ReasonNotFound, "the cluster does not have version %d of the settings; run hawser config history to list the versions", number)
	}
	return v, nil
}

// documentOf returns the settings of a version, or this node's own if the version leaves them to the files.
func (s *Service) documentOf(h settings.History, v settings.Version) (settings.Document, error) {
	if v.IsStored {
		return h.Open(v)
	}
	running := s.deps.Store.current.Load()
	if running.documentErr != nil {
		return settings.Document{}, api.Errorf(api.ReasonConflict, "the current settings of %s cannot be stored: %v", s.env.Node, running.documentErr)
	}
	return running.document, nil
}

var placeholder = regexp.MustCompile(`^redacted:[0-9a-f]*$`)

// redactorOf returns the function that creates the placeholders for c. A placeholder is keyed with the
// resume secret, so it changes with its secret but does not help to guess it.
func (s *Service) redactorOf(c config.Config) config.Redactor {
	key := []byte(s.deps.Member.ClusterID() + c.Auth.ResumeSecret.Reveal())
	return func(secret string) string {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(secret))
		return "redacted:" + hex.EncodeToString(mac.Sum(nil)[:6])
	}
}

// unredactorOf returns a function that replaces the placeholders for c with their secrets. It rejects
// those of earlier versions, so that an old export cannot bring back a secret that has been replaced.
func (s *Service) unredactorOf(c config.Config) func(string) (string, error) {
	redact, secrets := s.redactorOf(c), map[string]string{}
	for secret := range c.Credentials() {
		secrets[redact(secret)] = secret
	}
	return func(value string) (string, error) {
		if !placeholder.MatchString(value) {
			return value, nil
		}
		if secret, found := secrets[value]; found {
			return secret, nil
		}
		return "", fmt.Errorf("the placeholder %.24q does not stand for a current secret; run hawser config show again, or give the secret itself", value)
	}
}
