package fabric

import (
	"context"

	pausev1 "hawser/proto/support/pause/v1"
)

// CheckPause returns an error if replacing the node's process would lose a stream.
func (f *Fabric) CheckPause() error { return serverOf(f).CheckPause() }

// StepDown hands the leader roles of the embedded server to other servers, and waits until
// they have taken over. It does nothing if NATS is external or standalone.
func (f *Fabric) StepDown(ctx context.Context) error { return serverOf(f).StepDown(ctx) }

// ExportOnClose sets whether Close saves the state of the embedded server for Export.
func (f *Fabric) ExportOnClose(on bool) { f.exportOnClose.Store(on) }

// Export returns the state for Config.Inherited. It must be called after Close. It returns nil
// if NATS is external.
func (f *Fabric) Export() *pausev1.Server { return f.exported.Load() }
