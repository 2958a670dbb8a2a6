package operate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/cluster/backup"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/remote"
	"hawser/proto/support/ticks"
)

// pipe is the file name that selects the standard input or output.
const pipe = "-"

// leaderPoll is the interval between requests while a transfer waits for a leader.
const leaderPoll = 250 * time.Millisecond

// oneBackupFile checks the arguments of a command that takes one backup file.
func oneBackupFile(cmd *cobra.Command, args []string) error {
	if len(args) != 1 {
		return fmt.Errorf("expected the name of one backup file, or - for a pipe; usage: %s FILE", cmd.CommandPath())
	}
	return nil
}

func newBackup(p command.Process) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "backup FILE",
		Short: "Back up history, state channels, the journal, blocks, tenants and settings",
		Long: "Write a backup of the running cluster to FILE, or to the standard output if FILE is -. It\n" +
			"contains messages and the secrets of tenants, so keep it confidential. An existing file is never\n" +
			"overwritten. --timeout does not limit the transfer.\n\n" +
			"With --passphrase-file or --recipients-file, the backup is encrypted in the age format. Only such a\n" +
			"backup contains the node-wide secrets, such as the key that signs client tokens.",
		Example: "  hawser backup monday.backup\n  hawser backup monday.backup.age --passphrase-file backup.secret",
		Args:    oneBackupFile,
	}
	cmd.AddCommand(newBackupVerify())
	r, readKey := remote.New(p, cmd), addEncryptionFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if args[0] == pipe && isTerminal(cmd.OutOrStdout()) {
			return command.Usagef("a backup is binary data and cannot be written to a terminal; give a file name, or redirect the output")
		}
		key, err := readKey()
		if err != nil {
			return err
		}
		var b *api.Backup
		err = runTransfer(cmd.Context(), p, r, func(ctx context.Context, c *adminclient.Client) (err error) {
			if args[0] == pipe {
				b, err = writeBackup(ctx, c, key, cmd.OutOrStdout())
			} else {
				b, err = saveBackup(ctx, c, key, args[0])
			}
			return err
		})
		if err != nil {
			return err
		}
		report := cmd.OutOrStdout()
		if args[0] == pipe {
			report = cmd.ErrOrStderr()
		}
		return r.Out.Write(report, b, func(w io.Writer) { backupTable(w, b) })
	}
	return cmd
}

// runTransfer runs a request that has no time limit. It first waits for a leader, so that --timeout
// still applies to a cluster that is not responding.
func runTransfer(ctx context.Context, p command.Process, r *remote.Access, transfer func(context.Context, *adminclient.Client) error) error {
	if err := r.Out.Check(); err != nil {
		return err
	}
	ctx, stop := p.Interruptible(ctx)
	defer stop()
	if err := r.Call(ctx, awaitClusterLeader); err != nil {
		return err
	}
	c, done, err := r.Client()
	if err != nil {
		return err
	}
	defer done()
	return r.Explain(transfer(ctx, c))
}

// awaitClusterLeader waits until a leader responds. The transfer itself is never retried.
func awaitClusterLeader(ctx context.Context, c *adminclient.Client) (last error) {
	for {
		_, err := c.Cluster(ctx, adminclient.Consistency("leader"))
		var refused *api.Error
		switch {
		case errors.As(err, &refused) && (refused.Reason == api.ReasonNoLeader || refused.Reason == api.ReasonLeaderChanged):
			last = err
		case err == nil || last == nil || ctx.Err() == nil:
			return err
		}
		if !ticks.Sleep(ctx, leaderPoll) {
			return last
		}
	}
}

// writeBackup writes a backup to w. If key is not nil, the backup is encrypted and has the node-wide secrets.
func writeBackup(ctx context.Context, c *adminclient.Client, key *backup.Key, w io.Writer) (*api.Backup, error) {
	if key == nil {
		return downloadBackup(ctx, c.Backup, w)
	}
	encrypted, err := key.Encrypt(w)
	if err != nil {
		return nil, err
	}
	b, err := downloadBackup(ctx, c.BackupWithSecrets, encrypted)
	if err != nil {
		return nil, err
	}
	return b, encrypted.Close()
}

// downloadBackup writes a backup to w and verifies it at the same time.
func downloadBackup(ctx context.Context, download func(context.Context, io.Writer) error, w io.Writer) (b *api.Backup, err error) {
	received, toVerify := io.Pipe()
	verified := make(chan error, 1)
	go func() {
		var err error
		b, err = backup.Verify(received)
		received.CloseWithError(err)
		verified <- err
	}()
	err = download(ctx, io.MultiWriter(w, toVerify))
	toVerify.CloseWithError(err)
	if invalid := <-verified; errors.As(invalid, new(*backup.InvalidError)) {
		return nil, invalid
	}
	return b, err
}

// saveBackup writes a backup to a temporary file with mode 0600, so that path never contains a
// partial backup.
func saveBackup(ctx context.Context, c *adminclient.Client, key *backup.Key, path string) (*api.Backup, error) {
	if _, err := os.Lstat(path); err == nil {
		return nil, command.Usagef("%s already exists; choose a new file name", path)
	}
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*.partial") // visible, because a killed process leaves it behind
	if failure := new(os.PathError); errors.As(err, &failure) {
		err = failure.Err // the temporary name would confuse
	}
	if err != nil {
		return nil, command.Usagef("cannot create %s: %w", path, err)
	}
	defer os.Remove(f.Name())
	b, err := writeBackup(ctx, c, key, f)
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, err
	}
	// Unlike a rename, a link never overwrites a file, but some file systems do not support links.
	if err = os.Link(f.Name(), path); err != nil && !errors.Is(err, os.ErrExist) {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return nil, err
	}
	if dir, err := os.Open(filepath.Dir(path)); err == nil {
		_ = dir.Sync() // not all file systems can sync a directory
		_ = dir.Close()
	}
	return b, nil
}

func newBackupVerify() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "verify FILE",
		Short: "Check a backup and list its contents",
		Long: "Read a whole backup, verify its checksums and list its contents. If FILE is -, the backup is read\n" +
			"from the standard input. The command does not contact a cluster.",
		Example: "  hawser backup verify monday.backup\n  hawser backup verify monday.backup.age --passphrase-file backup.secret --save-settings saved",
		Args:    oneBackupFile,
	}
	var out command.Output
	out.AddFlag(cmd)
	readKey := addDecryptionFlags(cmd)
	dir := cmd.Flags().String("save-settings", "", "write the settings in the backup, with their files and any secrets, into a new `directory`")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := out.Check(); err != nil {
			return err
		}
		key, err := readKey()
		if err != nil {
			return err
		}
		in := cmd.InOrStdin()
		if args[0] != pipe {
			f, err := os.Open(args[0])
			if err != nil {
				return command.Usage(err)
			}
			defer f.Close()
			in = f
		}
		if in, err = key.Decrypt(in); err != nil {
			return err
		}
		b, settings, err := backup.ReadConfiguration(in)
		if err == nil && *dir != "" {
			err = extractSettings(*dir, settings)
		}
		if err != nil {
			return remote.ErrorWithFlags(err)
		}
		return out.Write(cmd.OutOrStdout(), b, func(w io.Writer) { backupTable(w, b) })
	}
	return cmd
}

func backupTable(w io.Writer, b *api.Backup) {
	command.Row(w, "created", command.Instant(b.Created))
	command.Row(w, "cluster", b.Cluster)
	command.Row(w, "subject prefix", b.Prefix)
	command.Row(w, "written by", fmt.Sprintf("hawser %s, format %d", b.Version, b.Format))
	command.Row(w, "nodes", strings.Join(b.Nodes, ", "))
	command.Row(w, "settings", describeSavedSettings(b.Settings))
	command.Row(w, "tenants", strconv.Itoa(b.Tenants))
	command.Row(w, "access lists", fmt.Sprintf("%d blocks, %d revocations, %d kicks", b.Blocks, b.Revocations, b.Kicks))
	command.Row(w, "webhooks", strconv.Itoa(b.Webhooks))
	for _, warning := range b.Warnings {
		command.Row(w, "warning", warning)
	}
	if len(b.Streams) > 0 {
		fmt.Fprintln(w, "\nSTREAM\tKIND\tMESSAGES\tBYTES\tFIRST\tLAST")
	}
	for _, s := range b.Streams {
		fmt.Fprintf(w, "%s\t%s\t%d\t%d\t%d\t%d\n", s.Name, s.Kind, s.Messages, s.Bytes, s.FirstSeq, s.LastSeq)
	}
}
