package keys

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/node/config"
	"hawser/edge/node/offline"
)

// Default validity periods of certificates.
const (
	caValid   = 10 * 365 * 24 * time.Hour
	nodeValid = 365 * 24 * time.Hour
)

func newCert() *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "cert",
		Short: "Create a CA and certificates for nodes and operators",
	}, newCertCA(), newCertNode(), newCertClient())
}

func newCertCA() *cobra.Command {
	var name string
	var valid time.Duration
	cmd := &cobra.Command{
		Use:   "ca DIR",
		Short: "Create a certificate authority (CA)",
		Long: "Create the CA of a cluster as DIR/ca.crt and DIR/ca.key. Set cluster.tls_ca_file to ca.crt on\n" +
			"every node. Do not copy ca.key to the nodes, because anyone who has that file can sign new\n" +
			"certificates. Existing files are never overwritten.",
		Example: "  hawser cert ca ./pki",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			files, err := offline.NewCA(args[0], name, time.Now(), valid)
			return printFiles(cmd.OutOrStdout(), files, err)
		},
	}
	cmd.Flags().StringVar(&name, "name", "hawser cluster CA", "common name of the CA")
	cmd.Flags().DurationVar(&valid, "valid", caValid, "how long the certificate is valid")
	return cmd
}

func newCertNode() *cobra.Command {
	var cluster string
	var hosts []string
	var valid time.Duration
	cmd := &cobra.Command{
		Use:   "node DIR ID",
		Short: "Create a node certificate",
		Long: "Create DIR/ID.crt and DIR/ID.key, signed by the CA in DIR. Set cluster.tls_cert_file and\n" +
			"cluster.tls_key_file to these files. You need --host only for other programs that verify the\n" +
			"certificate, such as a browser. Existing files are never overwritten.",
		Example: "  hawser cert ca ./pki\n  hawser cert node ./pki node-1 --host 10.0.0.1 --host node-1.example.org",
		Args:    cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			files, err := offline.IssueNode(args[0], cluster, args[1], hosts, time.Now(), valid)
			return printFiles(cmd.OutOrStdout(), files, err)
		},
	}
	f := cmd.Flags()
	f.StringVar(&cluster, "cluster", config.Default().Cluster.Name, "cluster name, as set in cluster.name")
	f.StringSliceVar(&hosts, "host", nil, "host name or IP address of the node (repeatable)")
	f.DurationVar(&valid, "valid", nodeValid, "how long the certificate is valid; it never expires later than the CA certificate")
	return cmd
}

func newCertClient() *cobra.Command {
	var valid time.Duration
	cmd := &cobra.Command{
		Use:   "client DIR NAME",
		Short: "Create a client certificate for an operator",
		Long: "Create DIR/NAME.crt and DIR/NAME.key, signed by the CA in DIR. Pass these files to --cert and\n" +
			"--key instead of using an admin token. To make the nodes accept the certificate, set\n" +
			"admin.tls_client_ca_file to the ca.crt file. Also add an entry of the form CN:NAME:ROLE to\n" +
			"admin.certificates. Existing files are never overwritten.",
		Example: "  hawser cert client ./pki ann\n  hawser node ls --cert ./pki/ann.crt --key ./pki/ann.key --ca ./pki/ca.crt",
		Args:    cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			files, err := offline.IssueClient(args[0], args[1], time.Now(), valid)
			return printFiles(cmd.OutOrStdout(), files, err)
		},
	}
	cmd.Flags().DurationVar(&valid, "valid", nodeValid, "how long the certificate is valid; it never expires later than the CA certificate")
	return cmd
}

func printFiles(w io.Writer, files []string, err error) error {
	for _, file := range files {
		fmt.Fprintln(w, file)
	}
	return err
}
