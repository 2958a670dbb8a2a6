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
	"hawser/edge/protocols/centrifugo"
	"hawser/proto/textfile"
)

func newToken(p command.Process) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "token",
		Short: "Create and inspect tokens, API keys and secrets",
	}, newTokenGen(p), newTokenTenant(p), newTokenKeygen(), newTokenCheck(p), newTokenJoin(p),
		newTokenList(p), newTokenRevoke(p), newTokenLiftDemand(p), newTokenAdmin(), newTokenApp(),
		newTokenKeys(p), newTokenWebhook())
}

// keySources returns the configuration sources for the "hawser token" commands. Unlike a
// node, these commands accept a configuration that does not include a signing key.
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
		Short: "Sign a client token for development",
		Long: "Sign a client token (JWT) and print it. The signing key comes from --key, --secret-file or\n" +
			"auth.hmac_secret. You can set auth.hmac_secret in the --config file or in\n" +
			"HAWSER_AUTH_HMAC_SECRET. The secret has no flag, because other users can see command-line\n" +
			"arguments.",
		Example: "  hawser token gen --config hawser.yml --tenant demo --user ann --ttl 1h --sub 'room:*' --pub 'room:*'\n" +
			"  hawser token gen --config hawser.yml --tenant demo --user ann --ttl 5m --channel doc:42",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := findKey(s, &opts, keyFile, secretFile); err != nil {
				return command.Usage(err)
			}
			token, err := auth.Mint(opts)
			if err != nil {
				return command.Usage(err) // Mint fails only for invalid options
			}
			fmt.Fprintln(cmd.OutOrStdout(), token)
			return nil
		},
	}
	f := cmd.Flags()
	f.StringVar(&opts.Tenant, "tenant", "",
		"tenant that the token is valid for (required unless auth.tenant is configured)")
	f.StringVar(&opts.User, "user", "",
		"user ID (required, except in a subscription token for anonymous clients)")
	f.StringVar(&opts.Channel, "channel", "",
		"create a subscription token for this channel instead of a connection token")
	f.DurationVar(&opts.TTL, "ttl", auth.DefaultTTL, "lifetime of the token")
	f.StringSliceVar(&opts.Subscribe, "sub", nil, "channel patterns that the user may subscribe to")
	f.StringSliceVar(&opts.Publish, "pub", nil, "channel patterns that the user may publish to")
	f.StringVar(&opts.Issuer, "issuer", "", "value of the \"iss\" claim (default: the first entry of auth.issuer)")
	f.StringVar(&opts.Audience, "audience", "",
		"audience for the \"aud\" claim, which also lists the tenant (default: the first entry of auth.audience)")
	f.StringVar(&opts.KeyID, "kid", "", "key ID (default: the thumbprint of the key given by --key)")
	f.StringVar(&keyFile, "key", "",
		"private key file in PEM format; the key type determines the algorithm (RS256, ES256 or EdDSA)")
	f.StringVar(&secretFile, "secret-file", "", "file that contains an HS256 secret")
	s.AddFileFlag(cmd)
	return cmd
}

// findKey sets the signing key in opts, along with the claims that the configuration
// requires.
func findKey(s *command.Sources, opts *auth.MintOptions, keyFile, secretFile string) error {
	if keyFile != "" && secretFile != "" {
		return errors.New("--key and --secret-file cannot be combined")
	}
	cfg, err := s.Load()
	if err != nil {
		return err
	}
	opts.Tenant = cmp.Or(opts.Tenant, cfg.Auth.Tenant)
	opts.UserClaim, opts.PermissionsClaim = cfg.Auth.UserClaim, cfg.Auth.PermissionsClaim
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
	return errors.New("no signing key was provided; use --key, --secret-file, --config or HAWSER_AUTH_HMAC_SECRET")
}

func newTokenKeygen() *cobra.Command {
	var algorithm, name string
	cmd := &cobra.Command{
		Use:   "keygen",
		Short: "Generate a secret or key pair for signing client tokens",
		Long: "Generate a signing key and print it, or write it to files with --out NAME.\n\n" +
			"For HS256, the file is NAME.secret. If NAME is \"secret\" or already ends in \".secret\", it is used\n" +
			"as the file name unchanged. Other algorithms produce three files. NAME.key.pem is the private\n" +
			"key. NAME.pub.pem is the public key for auth.public_keys. NAME.jwks.json is a key set that you\n" +
			"can serve at auth.jwks_url.\n\n" +
			"With --out, only you can read the secret files. Existing files are never overwritten.",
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
	cmd.Flags().StringVar(&name, "out", "", "write the key to files with this name prefix instead of printing it")
	return cmd
}

// writeKey writes the files for a generated key and prints their paths.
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

// keyFile describes one output file of the keygen command. The file is not written if its
// text is empty.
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

// inspectTimeout is how long "hawser token check" waits to fetch keys from auth.jwks_url.
const inspectTimeout = 10 * time.Second

func newTokenCheck(p command.Process) *cobra.Command {
	s, out := keySources(p), command.Output{}
	var tenant string
	cmd := &cobra.Command{
		Use:   "check [token]",
		Short: "Decode a client token and verify it",
		Long: "Show a token's claims and the result of each check. If you omit the argument or pass \"-\", the\n" +
			"token is read from standard input.\n\n" +
			"If keys are configured through --config or HAWSER_AUTH_* environment variables, the command\n" +
			"verifies the token just as a node would. The exit code is then 0 if the token is valid, and 1\n" +
			"otherwise. Without keys, the signature is not verified, and the exit code is 0 for any\n" +
			"well-formed token.",
		Example: "  hawser token check --config hawser.yml < ann.token",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			token, err := readToken(cmd.InOrStdin(), args)
			if err != nil {
				return command.Usage(err)
			}
			// Log warnings so that the user can see why keys could not be fetched. The
			// verification error is meant for clients, so it omits such details.
			log := slog.New(slog.NewTextHandler(command.Lines(cmd.ErrOrStderr()),
				&slog.HandlerOptions{Level: slog.LevelWarn}))
			in, err := inspectToken(cmd.Context(), s, log, tenant, token)
			if err != nil {
				return err
			}
			if err := out.Write(cmd.OutOrStdout(), in, func(w io.Writer) { inspectionTable(w, in) }); err != nil {
				return err
			}
			return inspectionError(in)
		},
	}
	cmd.Flags().StringVar(&tenant, "tenant", "",
		"check that the token is valid for this tenant (default: the tenant named in the token)")
	s.AddFileFlag(cmd)
	out.AddFlag(cmd)
	return cmd
}

// maxTokenInput limits the input of "hawser token check". The limit is large enough for the
// longest token that auth.max_token_bytes can allow, even if the token is in UTF-16 and has
// a line ending.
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
	text = strings.TrimSpace(text)
	if text == "" {
		return "", errors.New("no token was provided; pass the token as an argument or on standard input")
	}
	return text, nil
}

// inspectToken verifies token with the configured keys. Without keys, it checks only that the
// token is well-formed.
func inspectToken(
	ctx context.Context,
	s *command.Sources,
	log *slog.Logger,
	tenant, token string,
) (auth.Inspection, error) {
	cfg, err := s.Load()
	if err != nil {
		return auth.Inspection{}, err
	}
	if cfg.Auth.HMACSecret == "" && len(cfg.Auth.PublicKeys) == 0 && cfg.Auth.JWKSURL == "" &&
		!cfg.Centrifugo.HasKeys() {
		return auth.Inspect(token, auth.Config{
			UserClaim:        cfg.Auth.UserClaim,
			TenantClaim:      cfg.Auth.TenantClaim,
			PermissionsClaim: cfg.Auth.PermissionsClaim,
		}), nil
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
	var in auth.Inspection
	if cfg.Centrifugo.HasKeys() {
		in = verifier.InspectWithCentrifugo(ctx, cfg.Centrifugo.Tenant, tenant, token)
	} else {
		in = verifier.Inspect(ctx, tenant, token)
	}
	if in.Accepted && cfg.Centrifugo.Tenant != "" {
		if err := centrifugo.CheckTokenOptions(token); err != nil {
			in.RejectForCentrifugo(err)
		}
	}
	return in, nil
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
	command.Row(w, "public claims", string(in.PublicClaims))
	command.Row(w, "app claims", string(in.AppClaims))
	if len(in.OmittedClaims) > 0 {
		command.Row(w, "not passed on", strings.Join(in.OmittedClaims, ", ")+" (missing from the token, or too large)")
	}
	if in.Channel != "" {
		command.Row(w, "channel", in.Channel+" (subscription token)")
	} else if isUsable(in) && len(in.Subscribe)+len(in.Publish) == 0 {
		command.Row(w, "grants", `none; to grant access to channels, `+
			`list them under "sub" or "pub" in the permissions claim ("hw" by default)`)
	}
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

// isUsable reports whether the token passed inspection. If no key was available for
// verification, any well-formed token passes.
func isUsable(in auth.Inspection) bool {
	return in.Accepted || (!in.Verified && in.Reason == auth.ReasonOK.String())
}

// inspectionError returns an error if the token did not pass inspection.
func inspectionError(in auth.Inspection) error {
	if isUsable(in) {
		return nil
	}
	return fmt.Errorf("token rejected: %s", in.Reason)
}
