package config

import (
	"encoding/pem"
	"os"
	"slices"
	"strings"

	"hawser/cluster/settings"
	"hawser/proto/textfile"
)

// effective returns a copy of c for comparison, in which the cluster-wide settings do not depend on
// where their values are stored. A file that cannot be read counts as empty; CheckFiles reports it.
func (c Config) effective() Config {
	c.Channels = c.Rules()
	if c.Edge.MaxFrameBytes == c.Edge.MaxMessageBytes {
		c.Edge.MaxFrameBytes = 0 // the default, which Resolve replaces
	}
	c.Auth.PublicKeys = mapItems(c.Auth.PublicKeys, func(entry string) string {
		id, path := cutKeyID(entry)
		return id + "=" + hashPEM(path)
	})
	c.Applications = c.Applications.effective()
	c.Filters, c.Routes = mapItems(c.Filters, Filter.effective), mapItems(c.Routes, Route.effective)
	c.Webhooks = mapItems(c.Webhooks, Webhook.effective)
	slices.SortFunc(c.Webhooks, func(a, b Webhook) int { return strings.Compare(a.Name, b.Name) })
	for _, s := range c.Protocols() {
		s.Normalize(hashPEM)
	}
	return c
}

func (a Applications) effective() Applications {
	keys, _ := a.ReadKeys()
	a.Keys, a.KeysFile = nil, ""
	for _, k := range keys {
		k.Scopes = slices.Sorted(slices.Values(k.Scopes))
		a.Keys = append(a.Keys, k.String())
	}
	return a
}

func (f Filter) effective() Filter {
	if f.SettingsFile != "" {
		f.Settings, _ = textfile.Read(f.SettingsFile)
	}
	f.File, f.Settings, f.SettingsFile = hashFile(f.File), strings.TrimSpace(f.Settings), ""
	return f
}

func (r Route) effective() Route {
	token, _ := r.Token.OrFile(r.TokenFile)
	r.DescriptorFile, r.Token, r.TokenFile = hashFile(r.DescriptorFile), Secret(token), ""
	return r
}

func (w Webhook) effective() Webhook {
	secrets, _ := w.readSecrets()
	w.Secrets, w.SecretsFile = mapItems(secrets, func(s []byte) Secret { return Secret(s) }), ""
	return w
}

// hashFile returns a hash of a binary file, or "" if the path is empty.
func hashFile(path string) string {
	if path == "" {
		return ""
	}
	data, err := os.ReadFile(path)
	if err != nil && settings.IsFileName(path) {
		return path
	}
	return settings.FileName(data)
}

// hashPEM is like hashFile, but hashes only the decoded contents of the first PEM block.
func hashPEM(path string) string {
	text, _ := textfile.Read(path)
	if block, _ := pem.Decode([]byte(text)); block != nil {
		return settings.FileName(block.Bytes)
	}
	return hashFile(path)
}

func mapItems[From, To any](items []From, convert func(From) To) (converted []To) {
	for _, item := range items {
		converted = append(converted, convert(item))
	}
	return converted
}
