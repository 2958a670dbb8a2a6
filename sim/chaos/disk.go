package chaos

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"hawser/sim/scenario"
)

// damageDisk puts a stopped node's disk into the state that a fault specifies.
func (m *machine) damageDisk(how string) error {
	switch how {
	case "kept":
		return nil
	case "empty":
		return replaceDir(m.diskDir(), "")
	case "old":
		return replaceDir(m.diskDir(), m.backupDir())
	case "unsynced-lost":
		return truncateLastLine(filepath.Join(m.diskDir(), "audit.jsonl"))
	}
	return fmt.Errorf("chaos: unsupported value disk=%s", how)
}

// backupDir returns the path of the disk copy taken at the start of the run.
func (m *machine) backupDir() string { return m.diskDir() + "-backup" }

// replaceDir replaces dir with a copy of the directory given by the second argument. If
// that argument is "", dir is left empty.
func replaceDir(dir, by string) error {
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	if by == "" {
		return os.MkdirAll(dir, 0o700)
	}
	return os.CopyFS(dir, os.DirFS(by))
}

// truncateLastLine truncates a file in the middle of its last line, as a power failure
// might if appended data had not been synced. Only this file needs to be damaged, because
// nodes sync all their other files.
func truncateLastLine(file string) error {
	info, err := os.Stat(file)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	const half = 40 // number of bytes to remove, which is less than the length of a line
	return os.Truncate(file, max(0, info.Size()-half))
}

// backUp copies each node's disk if the scenario includes a fault that restores an old copy
// of a disk.
func (w *world) backUp() error {
	if !slices.ContainsFunc(w.scenario.Steps, func(s scenario.Step) bool { return s.Args["disk"] == "old" }) {
		return nil
	}
	for _, n := range w.driver.All() {
		m := n.Machine.(*machine)
		if err := m.copyDisk(m.backupDir()); err != nil {
			return err
		}
	}
	return nil
}

// copyDisk pauses the node's process and copies the node's disk, like a virtual machine
// snapshot.
func (m *machine) copyDisk(to string) error {
	if err := m.node.Process().Pause(); err != nil {
		return err
	}
	err := replaceDir(to, m.diskDir())
	return errors.Join(err, m.node.Process().Signal(syscall.SIGCONT))
}
