package keys

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"hawser/edge/auth"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/node/config"
	"hawser/proto/textfile"
)

func newToken(p command.Process) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "token",
		Short: "Make keys and tokens: of clients, of new nodes, of operators; and explain tokens",
	}, newTokenGen(p), newTokenKeygen(), newTokenCheck(p), newTokenJoin(p), newTokenList(p), newTokenRevoke(p), newTokenAdmin(), newTokenApp(), newTokenWebhook())
}

// keySources is where the token commands look for keys. Unlike a node they may
// find none.
func keySources(p command.Process) *command.Sources {
	base := config.Default()
	base.Auth.AllowAnonymous = true
	return &command.Sources{Base: base, Environ: p.Environ}
}

func newTokenGen(p command.Process) *cobra.Command {
	s, opts := keySources(p), auth.MintOptions{}
	var secretFile, keyFile string
	cmd := &cobra.Command{
		Use:   "gen",
		Short: "Sign a token for development",
		Long: "gen signs with --key, --secret-file, or the auth.hmac_secret of the configuration\n" +
			"(--config, HAWSER_AUTH_HMAC_SECRET). There is no flag for the secret itself: the arguments\n" +
			"of a process are visible to every user of the machine.",
		Example: "  hawser token gen --config hawser.yml --tenant demo --user ann --ttl 1h --sub 'room.*' --pub 'room.*'",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := findKey(s, &opts, keyFile, secretFile); err != nil {
				return command.Usage(err)
			}
			token, err := auth.Mint(opts)
			if err != nil {
				return command.Usage(err) // an option that cannot work
			}
			fmt.Fprintln(cmd.OutOrStdout(), token)
			return nil
		},
	}
	f := cmd.Flags()
	f.StringVar(&opts.Tenant, "tenant", "", "tenant that the token is for; required, unless the configuration has auth.tenant")
	f.StringVar(&opts.User, "user", "", "user that the token names (sub); required")
	f.DurationVar(&opts.TTL, "ttl", auth.DefaultTTL, "how long the token is good")
	f.StringSliceVar(&opts.Subscribe, "sub", nil, "channel patterns that it may subscribe to")
	f.StringSliceVar(&opts.Publish, "pub", nil, "channel patterns that it may publish to")
	f.StringVar(&opts.Issuer, "issuer", "", "iss claim; auth.issuer of the configuration when it has one")
	f.StringVar(&opts.Audience, "audience", "", "aud claim beside the tenant; auth.audience when the configuration has one")
	f.StringVar(&opts.KeyID, "kid", "", "key id; the thumbprint of --key when left out")
	f.StringVar(&keyFile, "key", "", "PEM file of a private key, to sign with RS256, ES256 or EdDSA by its type")
	f.StringVar(&secretFile, "secret-file", "", "file of a secret, to sign with HS256")
	s.AddFileFlag(cmd)
	return cmd
}

// findKey puts the key into opts, and the claims that the configuration asks
// of tokens.
func findKey(s *command.Sources, opts *auth.MintOptions, keyFile, secretFile string) error {
	if keyFile != "" && secretFile != "" {
		return errors.New("--key and --secret-file: want one of them")
	}
	cfg, err := s.Load()
	if err != nil {
		return err
	}
	opts.Tenant = cmp.Or(opts.Tenant, cfg.Auth.Tenant)
	opts.PermissionsClaim = cfg.Auth.PermissionsClaim
	if opts.Issuer == "" && len(cfg.Auth.Issuer) > 0 {
		opts.Issuer = cfg.Auth.Issuer[0]
	}
	if opts.Audience == "" && len(cfg.Auth.Audience) > 0 {
		opts.Audience = cfg.Auth.Audience[0]
	}
	switch {
	case keyFile != "":
		text, err := textfile.Read(keyFile)
		opts.PrivateKey = text
		return err
	case secretFile != "":
		opts.Secret, err = command.ReadSecret("--secret-file", secretFile)
		return err
	case cfg.Auth.HMACSecret != "":
		opts.Secret = cfg.Auth.HMACSecret.Reveal()
		return nil
	}
	return errors.New("no key to sign with: give --key, --secret-file, --config or HAWSER_AUTH_HMAC_SECRET")
}

func newTokenKeygen() *cobra.Command {
	var algorithm, name string
	cmd := &cobra.Command{
		Use:   "keygen",
		Short: "Make a secret or a key pair for tokens",
		Long: "keygen prints a new key. With --out NAME it writes files instead: NAME.secret for HS256, or NAME\n" +
			"itself where it ends in secret; else NAME.key.pem (private), NAME.pub.pem for auth.public_keys, and\n" +
			"NAME.jwks.json to serve at an auth.jwks_url. Others cannot read what is secret, as they could behind\n" +
			"a >. It never overwrites a file.",
		Example: "  hawser token keygen --out secret",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			pair, err := auth.GenerateKey(algorithm)
			if err != nil {
				return command.Usage(err)
			}
			if name != "" {
				return writeKey(cmd.OutOrStdout(), name, pair)
			}
			if pair.Secret != "" {
				fmt.Fprintln(cmd.OutOrStdout(), pair.Secret)
				return nil
			}
			fmt.Fprintf(cmd.OutOrStdout(), "%s%s", pair.Private, pair.Public)
			return nil
		},
	}
	cmd.Flags().StringVar(&algorithm, "alg", auth.HS256, "algorithm: "+strings.Join(auth.KeyAlgorithms(), ", "))
	cmd.Flags().StringVar(&name, "out", "", "write files whose names start with this, instead of printing")
	return cmd
}

// writeKey writes the files of a key and names each.
func writeKey(w io.Writer, name string, pair auth.KeyPair) error {
	if pair.Secret != "" {
		name = strings.TrimSuffix(name, ".secret")
		if filepath.Base(name) == "secret" {
			return writeFiles(w, name, []keyFile{{"", pair.Secret, 0o600}})
		}
	}
	return writeFiles(w, name, []keyFile{
		{".secret", pair.Secret, 0o600},
		{".key.pem", pair.Private, 0o600},
		{".pub.pem", pair.Public, 0o644},
		{".jwks.json", pair.JWKS, 0o644},
	})
}

// keyFile is one file of a key; none without text.
type keyFile struct {
	suffix, text string
	mode         os.FileMode
}

func writeFiles(w io.Writer, name string, files []keyFile) error {
	for _, file := range files {
		if file.text == "" {
			continue
		}
		if err := command.WriteNew(name+file.suffix, file.text, file.mode); err != nil {
			return err
		}
		fmt.Fprintln(w, name+file.suffix)
	}
	return nil
}

// inspectTimeout is how long token check waits for an auth.jwks_url.
const inspectTimeout = 10 * time.Second

func newTokenCheck(p command.Process) *cobra.Command {
	s, out := keySources(p), command.Output{}
	var tenant string
	cmd := &cobra.Command{
		Use:   "check [token]",
		Short: "Explain a token and why it is accepted or refused",
		Long: "check reads the token from its argument or, without one or with -, from standard input.\n" +
			"With keys in the configuration (--config, HAWSER_AUTH_…) it verifies as a node would and exits 0\n" +
			"when the token is good, else 1. Without keys it says what the token claims, and exits 0 when its\n" +
			"form is right.",
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			token, err := readToken(cmd.InOrStdin(), args)
			if err != nil {
				return command.Usage(err)
			}
			// The log says why keys cannot be fetched, which clients are not told.
			log := slog.New(slog.NewTextHandler(command.Lines(cmd.ErrOrStderr()), &slog.HandlerOptions{Level: slog.LevelWarn}))
			in, err := inspect(cmd.Context(), s, log, tenant, token)
			if err != nil {
				return err
			}
			if err := out.Write(cmd.OutOrStdout(), in, func(w io.Writer) { inspectionTable(w, in) }); err != nil {
				return err
			}
			return verdict(in)
		},
	}
	cmd.Flags().StringVar(&tenant, "tenant", "", "tenant to check for; the token's own when left out")
	s.AddFileFlag(cmd)
	out.AddFlag(cmd)
	return cmd
}

// maxTokenInput is the most that check reads: in UTF-16 the longest token that
// auth.max_token_bytes allows, and its line end.
const maxTokenInput = 2<<20 + 1<<10 // bytes

func readToken(stdin io.Reader, args []string) (string, error) {
	if len(args) == 1 && args[0] != "-" {
		return args[0], nil
	}
	raw, err := io.ReadAll(io.LimitReader(stdin, maxTokenInput))
	text, bad := textfile.Decode(raw)
	if err = errors.Join(err, bad); err != nil {
		return "", fmt.Errorf("standard input: %w", err)
	}
	if text = strings.TrimSpace(text); text == "" {
		return "", errors.New("no token: give it as an argument or on standard input")
	}
	return text, nil
}

// inspect asks the configured keys; without any it looks at the form alone.
func inspect(ctx context.Context, s *command.Sources, log *slog.Logger, tenant, token string) (auth.Inspection, error) {
	cfg, err := s.Load()
	if err != nil {
		return auth.Inspection{}, err
	}
	if cfg.Auth.HMACSecret == "" && len(cfg.Auth.PublicKeys) == 0 && cfg.Auth.JWKSURL == "" {
		return auth.Inspect(token), nil
	}
	rules, err := cfg.Verifier()
	if err != nil {
		return auth.Inspection{}, command.Usage(err)
	}
	verifier, err := auth.New(rules, auth.Options{Log: log})
	if err != nil {
		return auth.Inspection{}, command.Usage(err)
	}
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	verifier.Open(ctx)
	defer verifier.Close()
	return verifier.Inspect(ctx, tenant, token), nil
}

func inspectionTable(w io.Writer, in auth.Inspection) {
	command.Row(w, "algorithm", in.Algorithm)
	command.Row(w, "key id", in.KeyID)
	command.Row(w, "user", in.User)
	command.Row(w, "tenants", strings.Join(in.Tenants, ", "))
	command.Row(w, "audience", strings.Join(in.Audience, ", "))
	command.Row(w, "issuer", in.Issuer)
	command.Row(w, "issued at", timeText(in.IssuedAt))
	command.Row(w, "not before", timeText(in.NotBefore))
	command.Row(w, "expires", timeText(in.Expires))
	command.Row(w, "subscribe", strings.Join(in.Subscribe, ", "))
	command.Row(w, "publish", strings.Join(in.Publish, ", "))
	for _, c := range in.Checks {
		command.Row(w, "check "+c.Name, checkText(c))
	}
	command.Row(w, "verdict", in.Message)
}

func timeText(t *time.Time) string {
	if t == nil {
		return ""
	}
	return t.Format(time.RFC3339)
}

func checkText(c auth.Check) string {
	if c.Passed {
		return "ok"
	}
	return "failed: " + c.Detail
}

// verdict is the exit code's error: nil for a good token, or for one of right
// form that no key was asked about.
func verdict(in auth.Inspection) error {
	if in.Accepted || !in.Verified && in.Reason == auth.ReasonOK.String() {
		return nil
	}
	return fmt.Errorf("token refused: %s", in.Reason)
}
