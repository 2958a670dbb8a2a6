package operate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/cluster/backup"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/remote"
)

func newRestore(p command.Process) *cobra.Command {
	var yes, dryRun bool
	cmd := &cobra.Command{
		Use:   "restore FILE",
		Short: "Restore a backup into the running cluster",
		Long: "Restore a file that was written by \"hawser backup\", or the standard input if FILE is -. The\n" +
			"cluster may have other nodes than the one that was backed up, but needs the same cluster.name\n" +
			"and nats.prefix. Clients stay connected and are told of a gap. An interrupted restore can be\n" +
			"repeated. --timeout limits only the wait for a leader.\n\n" +
			"The command shows how the shared settings in the backup differ, but changes them only with\n" +
			"--settings restore. The cluster then stores them, as with \"hawser config apply\". An encrypted backup\n" +
			"also brings back its secrets and API keys, unless this cluster has revoked one of them.",
		Example: "  hawser restore monday.backup --dry-run\n  hawser restore monday.backup --yes\n" +
			"  hawser restore monday.backup.age --passphrase-file backup.secret --settings restore",
		Args: oneBackupFile,
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "confirm that existing data will be replaced")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "check the backup against the cluster without making changes")
	settings := cmd.Flags().String("settings", "",
		"`choice` for the shared settings: restore or keep; the default is keep, "+
			"but an encrypted backup with other settings requires a choice")
	r, readKey := remote.New(p, cmd), addDecryptionFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *settings != "" && *settings != api.RestoreSettings && *settings != api.KeepSettings {
			return command.Usagef("--settings must be restore or keep, not %q", *settings)
		}
		key, err := readKey()
		if err != nil {
			return err
		}
		in := cmd.InOrStdin()
		if args[0] != pipe {
			f, err := openVerified(args[0], key)
			if err != nil {
				return remote.ErrorWithFlags(err)
			}
			defer f.Close()
			in = f
		}
		if in, err = key.Decrypt(in); err != nil {
			return fmt.Errorf("%w; nothing was changed", err)
		}
		return runTransfer(cmd.Context(), p, r, func(ctx context.Context, c *adminclient.Client) error {
			done, err := c.RestoreBackup(ctx, in, yes,
				append(remote.DryRun(dryRun), adminclient.SettingsChoice(*settings))...)
			if damage, isDamaged := errors.AsType[*backup.InvalidError](err); isDamaged {
				return fmt.Errorf("%w; nothing was changed", damage)
			}
			var refused *api.Error
			switch isResponse := errors.As(err, &refused); {
			case isResponse && refused.Reason == api.ReasonPreconditionFailed:
				return command.Usagef(
					"%s\nsave the current data with hawser backup, then run the command again with --yes",
					refused.Message)
			case err != nil && !isResponse && !dryRun:
				return fmt.Errorf(
					"%w\nif the upload was complete, the restore may still be running; it is safe to repeat it", err)
			case err != nil:
				return err
			}
			table := func(w io.Writer) { restoredTable(w, done) }
			if err := r.Out.Write(cmd.OutOrStdout(), done, table); err != nil || len(done.Unreplicated) == 0 {
				return err
			}
			return command.ExitCode(command.ExitFailed)
		})
	}
	return cmd
}

// openVerified opens a backup. It verifies a regular file first, which avoids a useless upload.
func openVerified(path string, key *backup.Key) (*os.File, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, command.Usage(err)
	}
	info, err := f.Stat()
	isStream := err == nil && !info.Mode().IsRegular() && !info.IsDir()
	if err == nil && !isStream {
		var plain io.Reader
		if plain, err = key.Decrypt(f); err == nil {
			_, err = backup.Verify(plain)
		}
		if err == nil {
			_, err = f.Seek(0, io.SeekStart)
		}
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%w; nothing was changed", err), f.Close())
	}
	return f, nil
}

func restoredTable(w io.Writer, r *api.Restored) {
	outcome, replaced := "restored", "replaced"
	if r.DryRun {
		outcome, replaced = "dry run: nothing was changed", "would replace"
	}
	if len(r.Unreplicated) > 0 {
		outcome = "restored, but not fully replicated; keep the backup, start any nodes that are down, " +
			"and watch hawser cluster status"
	}
	command.Row(w, "outcome", outcome)
	if r.SettingsVersion > 0 {
		command.Row(w, "shared settings", fmt.Sprint("restored as version ", r.SettingsVersion))
	} else if r.SettingsRestored {
		command.Row(w, "shared settings", "would be restored")
	}
	for _, stream := range r.Unreplicated {
		command.Row(w, "not replicated", stream)
	}
	for _, data := range r.Replaced {
		command.Row(w, replaced, data)
	}
	for _, warning := range r.Warnings {
		command.Row(w, "warning", remote.WithFlags(warning))
	}
	backupTable(w, &r.Backup)
	if len(r.Differences) > 0 {
		fmt.Fprintln(w, "\nSettings of the cluster before the restore (-) and in the backup (+):")
		printDifferences(w, r.Differences)
	}
}
