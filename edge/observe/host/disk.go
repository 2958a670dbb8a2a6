package host

import (
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"hawser/cluster/fabric/embedded"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
)

const (
	diskCheckInterval = time.Second
	// A disk is low on space if less than 1/lowSpaceDivisor of it is free. The
	// HawserDiskLow alert uses the same threshold.
	lowSpaceDivisor = 10
)

// Disks monitors the file systems that a node writes to. The zero value is an empty
// monitor.
type Disks []*disk

// disk is one monitored file system. Only the check method queries the file system, because
// the query can hang. Heartbeats and metrics use the cached result.
type disk struct {
	setting, path     string                         // the configuration key, and the directory whose file system is checked
	space             atomic.Pointer[embedded.Space] // nil if unknown
	full              atomic.Bool
	lowSpace, noSpace *conditions.Condition
}

// NewDisks returns a monitor for the disk that contains the data directory, where the
// embedded NATS server also stores its JetStream streams. That disk is always the first
// element of the result. If the audit file is on a different disk, that disk is monitored
// too.
func NewDisks(dataDir, auditFile string, log *conditions.Log) Disks {
	all := Disks{newDisk("node.data_dir", dataDir, log)}
	audit := filepath.Dir(auditFile)
	data, err := embedded.SpaceOf(dataDir)
	other, errOther := embedded.SpaceOf(audit)
	if err == nil && errOther == nil && other.Device != data.Device {
		all = append(all, newDisk("admin.audit_file", audit, log))
	}
	return all
}

func newDisk(setting, path string, log *conditions.Log) *disk {
	return &disk{setting: setting, path: path,
		lowSpace: log.New(conditions.Kind{Began: "disk space is low", Over: "disk space is no longer low"}, "path", path),
		noSpace:  log.New(conditions.Kind{Began: "disk is full; see RUNBOOK.md#disk-full", Over: "disk is no longer full"}, "path", path)}
}

// Run checks the disks periodically until ctx is done.
func (d Disks) Run(ctx context.Context) {
	ticker := ticks.New(diskCheckInterval)
	defer ticker.Stop()
	for {
		for _, one := range d {
			one.check()
		}
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

func (d *disk) check() {
	space, err := embedded.SpaceOf(d.path)
	if err != nil {
		d.space.Store(nil)
		return
	}
	d.space.Store(&space)
	d.full.Store(space.Full(d.full.Load()))
	left := fmt.Errorf("%d of %d MiB are free", space.Free>>20, space.Total>>20)
	switch {
	case d.full.Load():
		d.noSpace.Report(left)
	case isLow(space):
		d.noSpace.Report(nil)
		d.lowSpace.Report(left)
	default:
		d.noSpace.Report(nil)
		d.lowSpace.Report(nil)
	}
}

func isLow(s embedded.Space) bool { return s.Free < s.Total/lowSpaceDivisor }

// ErrFull is the readiness error while the disk that holds the data directory is full.
var ErrFull = errors.New("the disk that contains node.data_dir is full; free some space, and the node will recover automatically")

// IsDataFull reports whether the disk that holds the data directory is full.
func (d Disks) IsDataFull() bool { return len(d) > 0 && d[0].full.Load() }

// IsDataLow reports whether the disk that holds the data directory is low on space.
func (d Disks) IsDataLow() bool {
	if len(d) == 0 {
		return false
	}
	space := d[0].space.Load()
	return space != nil && isLow(*space)
}

// Troubles returns the disks that are full or low on space.
func (d Disks) Troubles() (all []*clusterv1.Trouble) {
	for _, one := range d {
		if space := one.space.Load(); space != nil && (one.full.Load() || isLow(*space)) {
			all = append(all, &clusterv1.Trouble{What: fmt.Sprintf("the disk that contains %s has only %d of %d MiB free", one.setting, space.Free>>20, space.Total>>20), Runbook: "disk-full"})
		}
	}
	return all
}

var (
	diskFree = prometheus.NewDesc("hawser_node_disk_free_bytes", "Free space on each disk that the node writes to, in bytes. The label is the setting that points to the disk. The disk for admin.audit_file is reported only if the file is not on the same disk as the data directory.", []string{"setting"}, nil)
	diskSize = prometheus.NewDesc("hawser_node_disk_size_bytes", "Total size of each disk that the node writes to, in bytes. The label is the setting that points to the disk.", []string{"setting"}, nil)
)

// Describe implements prometheus.Collector.
func (d Disks) Describe(ch chan<- *prometheus.Desc) { ch <- diskFree; ch <- diskSize }

// Collect implements prometheus.Collector.
func (d Disks) Collect(ch chan<- prometheus.Metric) {
	for _, one := range d {
		free, size := math.NaN(), math.NaN()
		if s := one.space.Load(); s != nil {
			free, size = float64(s.Free), float64(s.Total)
		}
		ch <- prometheus.MustNewConstMetric(diskFree, prometheus.GaugeValue, free, one.setting)
		ch <- prometheus.MustNewConstMetric(diskSize, prometheus.GaugeValue, size, one.setting)
	}
}
