package registry

import (
	"context"

	"hawser/cluster/admin/api"
)

// RetiredStreams implements admin.RetiredStreams.
func (r *Registry) RetiredStreams(ctx context.Context) (*api.RetiredStreams, error) {
	retired, err := r.Fabric.RetiredStreams(ctx)
	if err != nil {
		return nil, fabricError(err)
	}
	all := &api.RetiredStreams{Streams: []api.RetiredStream{}}
	for _, s := range retired {
		all.Streams = append(all.Streams, api.RetiredStream(s))
	}
	return all, nil
}

// DeleteRetiredStream implements admin.RetiredStreams.
func (r *Registry) DeleteRetiredStream(ctx context.Context, name string) error {
	return fabricError(r.Fabric.DeleteRetiredStream(ctx, name))
}
