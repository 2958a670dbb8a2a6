package operate

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/cluster/authority"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/remote"
	"hawser/edge/node"
	"hawser/edge/node/config"
	"hawser/edge/node/setup"
	"hawser/proto/support/spell"
)

// setupFlags holds the flags that "cluster init" and "cluster join" share.
type setupFlags struct {
	dir, name, address, zone string
	settings                 []string
	timeout                  time.Duration
	out                      command.Output
}

func (s *setupFlags) add(cmd *cobra.Command, addressDefault string) {
	f := cmd.Flags()
	f.StringVar(&s.name, "name", "", "name of the node (default: the host name)")
	f.StringVar(&s.address, "address", "", "IP `address` or host name at which other nodes reach this machine (default: "+addressDefault+")")
	f.StringVar(&s.zone, "zone", "", "failure domain of this machine, such as its availability zone")
	f.StringVar(&s.dir, "dir", "", "keep the configuration and the data in this `directory`, and do not use systemd")
	f.StringArrayVar(&s.settings, "set", nil, "add a setting to node.env, in the form `KEY=VALUE`, such as edge.max_connections=50000 (repeatable)")
	f.DurationVar(&s.timeout, "timeout", setup.DefaultTimeout, "how long to wait for the node to become ready")
	s.out.AddFlag(cmd)
}

// machine validates the flags and describes the machine to set up.
func (s *setupFlags) machine(cmd *cobra.Command) (m *setup.Machine, err error) {
	if err := s.out.Check(); err != nil {
		return nil, err
	}
	if s.timeout <= 0 {
		return nil, command.Usagef("--timeout %v: must be positive", s.timeout)
	}
	settings, err := s.parseSettings()
	if err != nil {
		return nil, err
	}
	if s.dir != "" {
		m, err = setup.InDir(s.dir)
	} else {
		m, err = setup.OnSystem(cmd.Context())
	}
	if err != nil {
		return nil, command.Usage(err)
	}
	m.Name, m.Address, m.Settings, m.Timeout, m.Progress, m.Version = s.name, s.address, settings, s.timeout, cmd.ErrOrStderr(), node.Version()
	m.Program, err = os.Executable()
	return m, err
}

func (s *setupFlags) parseSettings() (map[string]string, error) {
	var keys []string
	for _, key := range config.Keys(config.Default()) {
		keys = append(keys, key.Path)
	}
	settings := map[string]string{}
	if s.zone != "" {
		settings["cluster.zone"] = s.zone
	}
	for _, entry := range s.settings {
		key, value, _ := strings.Cut(entry, "=")
		switch {
		case !slices.Contains(keys, key):
			return nil, command.Usagef("--set: unknown key %q%s", key, spell.DidYouMean(key, keys))
		case value == "":
			return nil, command.Usagef("--set %s: must have the form KEY=VALUE", key)
		case key == "node.data_dir" && !filepath.IsAbs(value):
			return nil, command.Usagef("--set %s: must be an absolute path", key)
		}
		settings[key] = value
	}
	return settings, nil
}

func newClusterInit(p command.Process) *cobra.Command {
	var s setupFlags
	var site setup.Site
	var uses uint32
	var ttl time.Duration
	cmd := &cobra.Command{
		Use:   "init",
		Short: "Set up the first node of a new cluster",
		Long: "Create a certificate authority, the cluster's secrets and a configuration in /etc/hawser. Then\n" +
			"start hawser.service, wait until the node is ready, and print the command that adds other machines.\n" +
			"Without systemd, or with --dir, print the command that starts the node instead of starting it.\n\n" +
			"Any existing configuration, secrets, certificate authority and data are kept. If the command is\n" +
			"interrupted, run it again.\n\n" +
			"To use an external NATS cluster, add --set nats.url=URL, and the keys for its credentials and\n" +
			"its CA.",
		Example: "  sudo hawser cluster init\n  hawser cluster init --dir node-1 --name node-1 --address 127.0.0.1",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if ttl < time.Second || ttl > 720*time.Hour {
				return command.Usagef("--ttl %v: must be between 1s and 720h", ttl)
			}
			m, err := s.machine(cmd)
			if err != nil {
				return err
			}
			ctx, stop := p.Interruptible(cmd.Context())
			defer stop()
			m.Site = site
			r, err := setup.Init(ctx, m, api.CreateToken{Uses: &uses, TTLSeconds: uint32(ttl / time.Second)})
			if err != nil {
				return err
			}
			return s.out.Write(cmd.OutOrStdout(), r, func(w io.Writer) {
				writeNodeState(w, r, "is ready")
				fmt.Fprintln(w)
				fmt.Fprintf(w, "The following token is valid for %s until %s. Keep it secret.\n", describeUses(uses), command.Instant(r.Expires))
				command.Suggest(w, "To add a node, run this command as root on another machine:", "hawser cluster join "+command.ShellWord(r.AdminURL)+" "+r.JoinToken)
				fmt.Fprintln(w)
				command.Suggest(w, "To change the rules, keys or origins of all nodes, edit the configuration and run:",
					"hawser config apply "+command.ShellWord(r.ConfigFile))
				dir := filepath.Dir(r.ConfigFile)
				fmt.Fprintln(w)
				command.Row(w, "configuration", r.ConfigFile)
				command.Row(w, "secrets", filepath.Join(dir, "secrets"))
				command.Row(w, "console", r.AdminURL+"/console/")
				command.Row(w, "admin token", filepath.Join(dir, config.AdminTokenFile))
			})
		},
	}
	s.add(cmd, "this machine's only private address")
	cmd.Flags().StringSliceVar(&site.Origins, "origin", nil, "`origin` of the web pages that may connect, such as https://app.example.org (repeatable)")
	cmd.Flags().StringVar(&site.CertFile, "cert", "", "PEM `file` with the certificate chain for the client port, which is copied to all nodes")
	cmd.Flags().StringVar(&site.KeyFile, "key", "", "PEM `file` with the private key for --cert")
	cmd.MarkFlagsRequiredTogether("cert", "key")
	cmd.Flags().Uint32Var(&uses, "uses", 2, "number of machines that can join with the printed token (0 means no limit)")
	cmd.Flags().DurationVar(&ttl, "ttl", time.Hour, "lifetime of the printed token, at most 720h")
	return cmd
}

func describeUses(uses uint32) string {
	if uses == 0 {
		return "any number of nodes"
	}
	return nodesOf(int(uses))
}

// writeNodeState says that the node is running, or how to start it.
func writeNodeState(w io.Writer, r *setup.Result, running string) {
	if r.Running {
		fmt.Fprintf(w, "Node %s %s. To see the cluster, run \"hawser node ls\".\n", r.Name, running)
		return
	}
	file := command.ShellWord(r.ConfigFile)
	advice := fmt.Sprintf("Node %s is set up, but it is not running. To start it, run:", r.Name)
	if r.User != "" {
		advice = fmt.Sprintf("Node %s is set up, but it is not running. To start it, run this command as the user %s:", r.Name, r.User)
	}
	command.Suggest(w, advice, "hawser serve --config "+file)
	if r.ConfigFile != config.SystemFile {
		fmt.Fprintln(w)
		command.Suggest(w, "To use the other hawser commands with this node, run:", "export "+config.FileEnv+"="+file)
	}
}

func newClusterJoin(p command.Process) *cobra.Command {
	var s setupFlags
	var in setup.Invitation
	cmd := &cobra.Command{
		Use:   "join URL TOKEN",
		Short: "Add this machine to a cluster",
		Long: "Add this machine to a cluster that was created with \"hawser cluster init\". URL is the admin address\n" +
			"of any node. \"hawser token join\" prints the whole command. If TOKEN is -, the token is read from\n" +
			"standard input, where other users of this machine cannot see it.\n\n" +
			"The command copies the cluster's configuration and secrets, starts hawser.service, and waits\n" +
			"until the node is ready. If it fails, you can run it again. It also adds a removed node back.\n\n" +
			"Without systemd, or with --dir, it prints how to start the node, which must happen before the\n" +
			"token expires.",
		Example: "  sudo hawser cluster join https://10.0.0.1:8090 hwj_...",
		Args:    cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if in.URL, err = setup.ParseURL(args[0]); err != nil {
				return command.Usage(err)
			}
			if in.Token, err = readJoinToken(args[1], cmd.InOrStdin()); err != nil {
				return command.Usage(err)
			}
			m, err := s.machine(cmd)
			if err != nil {
				return err
			}
			ctx, stop := p.Interruptible(cmd.Context())
			defer stop()
			r, err := setup.Join(ctx, m, in)
			if err != nil {
				return remote.ErrorWithFlags(err)
			}
			return s.out.Write(cmd.OutOrStdout(), r, func(w io.Writer) {
				writeNodeState(w, r, "has joined the cluster and is ready")
				if !r.Running {
					fmt.Fprintln(w)
					fmt.Fprintf(w, "The node joins the cluster when it starts. Start it before the token expires at %s.\n", command.Instant(in.Token.Expires))
				}
			})
		},
	}
	s.add(cmd, "this machine's address on the route to URL")
	cmd.Flags().BoolVar(&in.AnyVersion, "any-version", false, "join even if no node of the cluster runs this version of hawser")
	return cmd
}

func readJoinToken(argument string, stdin io.Reader) (authority.Token, error) {
	if argument == "-" {
		text, err := io.ReadAll(io.LimitReader(stdin, 4096))
		if err != nil {
			return authority.Token{}, err
		}
		argument = string(text)
	}
	return authority.ParseToken(argument)
}

func newClusterEnv(p command.Process) *cobra.Command {
	return &cobra.Command{
		Use:   "env",
		Short: "Print the variables for managing the cluster from another machine",
		Long: "Print shell commands that set the addresses of all nodes, the fingerprint of the certificate\n" +
			"authority and an admin token. Run this command as root on a node that was set up with \"hawser\n" +
			"cluster init\" or \"hawser cluster join\". Keep the output secret, because it grants the admin role.",
		Example: "  eval \"$(ssh root@10.0.0.1 hawser cluster env)\"",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			local, err := setup.FindLocal(cmp.Or(command.Getenv(p.Environ, config.FileEnv), config.SystemFile))
			if err != nil {
				return remote.ExplainLocal(err)
			}
			if local.Pin == (authority.Pin{}) {
				return fmt.Errorf("cannot read the certificate authority in %s", filepath.Dir(local.CAFile))
			}
			var urls []string
			err = remote.ForLocal(local).Call(cmd.Context(), func(ctx context.Context, c *adminclient.Client) error {
				all, err := c.Nodes(ctx)
				if err != nil {
					return err
				}
				for _, n := range all.Nodes {
					urls = append(urls, n.AdminURL)
				}
				return nil
			})
			if err != nil {
				return err
			}
			for _, v := range [][2]string{{config.AdminEnv, strings.Join(urls, ",")}, {config.AdminCAEnv, local.Pin.String()}, {config.AdminTokenEnv, local.Token}} {
				fmt.Fprintf(cmd.OutOrStdout(), "export %s=%s\n", v[0], command.ShellWord(v[1]))
			}
			return nil
		},
	}
}
