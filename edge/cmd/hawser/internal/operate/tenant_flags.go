package operate

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"hawser/cluster/admin/api"
	"hawser/cluster/tenants"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/node/config"
	"hawser/proto/textfile"
)

// tenantFlag is a flag of "tenant add" and "tenant set" that stands for one setting.
type tenantFlag struct {
	name, key, usage string
	// parse converts the flag's value. If it is nil, the flag is a boolean.
	parse func(text string) (any, error)
	list  bool // the flag can be repeated, and the setting is a list
}

var tenantFlags = []tenantFlag{
	{name: "max-connections", key: "limits.connections", parse: parseCount, usage: "maximum `number` of connections in the whole cluster; 0 means no limit"},
	{name: "max-messages", key: "limits.messages_per_second", parse: parseCount, usage: "maximum `number` of messages per second in the whole cluster; 0 means no limit"},
	{name: "max-history", key: "limits.history_bytes", parse: parseSize, usage: "maximum `size` of the history for each channel rule, such as 256MiB; 0 means no limit"},
	{name: "max-state", key: "limits.state_bytes", parse: parseSize, usage: "maximum `size` of the state channels for each channel rule, such as 64MiB; 0 means no limit"},
	{name: "pool", key: "pool", parse: parseText, usage: "`name` of the pool of nodes that serves the tenant; empty for the default pool"},
	{name: "origin", key: "origins", parse: parseText, list: true, usage: "`origin` of the web pages that may connect; can be repeated, and replaces the stored list"},
	{name: "public-key", key: "auth.public_keys", parse: parsePublicKey, usage: "PEM `file` with the public key that verifies the tenant's tokens; replaces the stored keys"},
	{name: "jwks-url", key: "auth.jwks_url", parse: parseText, usage: "`URL` of the signing keys of the tenant's identity provider"},
	{name: "issuer", key: "auth.issuer", parse: parseText, list: true, usage: "accepted `value` of a token's \"iss\" claim; can be repeated"},
	{name: "audience", key: "auth.audience", parse: parseText, list: true, usage: "accepted `value` of a token's \"aud\" claim; can be repeated"},
	{name: "allow-anonymous", key: "auth.allow_anonymous", usage: "allow clients to connect without a token"},
	{name: "hooks-url", key: "hooks.url", parse: parseText, usage: "`URL` of the tenant's hooks, which replace the node-wide hooks"},
	{name: "connect-hook", key: "hooks.connect", usage: "let the tenant's connect hook approve each connection"},
	{name: "pusher-id", key: "pusher.id", parse: parseText, usage: "`ID` of the tenant's Pusher app"},
	{name: "pusher-key", key: "pusher.key", parse: parseText, usage: "`key` of the tenant's Pusher app"},
	{name: "pusher-secret-file", key: "pusher.secret", parse: readSecretFile, usage: "`file` with the secret of the tenant's Pusher app"},
}

func parseText(text string) (any, error) { return text, nil }

func parseCount(text string) (any, error) {
	n, err := strconv.ParseUint(text, 10, 53) // JSON numbers are exact up to 2^53
	if err != nil {
		return nil, errors.New("must be a whole number that is not negative")
	}
	return n, nil
}

func parseSize(text string) (any, error) {
	var size config.Size
	err := size.UnmarshalText([]byte(text))
	return int64(size), err
}

// settingsInput collects a tenant's settings from a file and from flags.
type settingsInput struct {
	cmd        *cobra.Command
	stdin      io.Reader
	file       string
	set, unset []string
	pusher     bool
}

func addSettingsFlags(p command.Process, cmd *cobra.Command) *settingsInput {
	in := &settingsInput{cmd: cmd, stdin: p.Stdin}
	f := cmd.Flags()
	f.StringVarP(&in.file, "file", "f", "", "YAML or JSON `file` with settings, or - for standard input; other flags take precedence")
	f.StringArrayVar(&in.set, "set", nil, "any setting as `KEY=VALUE`, such as hooks.connect=true, where VALUE is YAML; can be repeated")
	f.BoolVar(&in.pusher, "pusher", false, "give the tenant a Pusher app, and generate its ID, key and secret unless it has them")
	for _, one := range tenantFlags {
		if one.parse == nil {
			f.Bool(one.name, false, one.usage)
		} else {
			f.StringArray(one.name, nil, one.usage)
		}
	}
	return in
}

// read returns the settings as a JSON merge patch. Any error is a usage error.
func (in *settingsInput) read() (api.TenantSettings, error) {
	settings, err := in.readFile()
	if err != nil {
		return nil, command.Usagef("--file: %w", err)
	}
	for _, one := range tenantFlags {
		if !in.cmd.Flags().Changed(one.name) {
			continue
		}
		value, err := in.flagValue(one)
		if err != nil {
			return nil, command.Usagef("--%s: %w", one.name, err)
		}
		setKey(settings, one.key, value)
	}
	for _, entry := range in.set {
		key, text, ok := strings.Cut(entry, "=")
		if !ok {
			return nil, command.Usagef("--set must have the form KEY=VALUE, such as limits.connections=1000")
		}
		value, err := command.ParseYAML(text)
		if err != nil {
			return nil, command.Usagef("--set %s: %w", key, err)
		}
		setKey(settings, key, value)
	}
	for _, key := range in.unset {
		setKey(settings, key, nil)
	}
	if err := convertSizes(settings); err != nil {
		return nil, command.Usage(err)
	}
	if _, err := json.Marshal(settings); err != nil {
		return nil, command.Usagef("the settings must have strings as keys and finite numbers as values: %w", err)
	}
	return settings, nil
}

func (in *settingsInput) flagValue(one tenantFlag) (any, error) {
	if one.parse == nil {
		return in.cmd.Flags().GetBool(one.name)
	}
	texts := in.cmd.Flags().Lookup(one.name).Value.(interface{ GetSlice() []string }).GetSlice()
	if !one.list {
		return one.parse(texts[len(texts)-1])
	}
	return slices.DeleteFunc(texts, func(text string) bool { return text == "" }), nil
}

// readFile reads --file, which contains either settings or the output of "tenant show".
func (in *settingsInput) readFile() (map[string]any, error) {
	if in.file == "" {
		return map[string]any{}, nil
	}
	text, err := in.readText()
	if err != nil {
		return nil, err
	}
	value, err := command.ParseYAML(text)
	if err != nil {
		return nil, err
	}
	fields, ok := value.(map[string]any)
	if !ok {
		return nil, errors.New("the file must contain a mapping of settings, such as \"limits: {connections: 1000}\"")
	}
	if settings, ok := fields["settings"].(map[string]any); ok {
		return settings, nil
	}
	return fields, nil
}

func (in *settingsInput) readText() (string, error) {
	if in.file != "-" {
		return textfile.Read(in.file)
	}
	const limit = 32 * tenants.MaxSettingsBytes
	raw, err := io.ReadAll(io.LimitReader(in.stdin, limit+1))
	if err != nil {
		return "", err
	}
	if len(raw) > limit {
		return "", fmt.Errorf("the input is longer than %d bytes", limit)
	}
	return textfile.Decode(raw)
}

// setKey stores a value under a dotted key.
func setKey(fields map[string]any, key string, value any) {
	first, rest, nested := strings.Cut(key, ".")
	if !nested {
		fields[key] = value
		return
	}
	inner, ok := fields[first].(map[string]any)
	if !ok {
		inner = map[string]any{}
		fields[first] = inner
	}
	setKey(inner, rest, value)
}

// convertSizes replaces limits such as "256MiB" with the number of bytes, which the API requires.
func convertSizes(settings map[string]any) (err error) {
	for _, section := range []string{"limits", "pusher"} {
		limits, _ := settings[section].(map[string]any)
		for key, value := range limits {
			if text, ok := value.(string); ok && strings.HasSuffix(key, "_bytes") {
				if limits[key], err = parseSize(text); err != nil {
					return fmt.Errorf("%s.%s: %w", section, key, err)
				}
			}
		}
	}
	return nil
}
