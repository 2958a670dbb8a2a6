package operate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/remote"
)

func newForecast(p command.Process) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "forecast",
		Short: "Predict the load and when the cluster needs another node",
		Long: `Show the expected connections and traffic, and the past error of the forecast.

A cluster needs another node once it could no longer hold all connections if the node with the
highest edge.max_connections failed.

Every node must have forecast.enabled set.`,
		Example: "  hawser forecast",
		Args:    cobra.NoArgs,
	}
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, _ []string) (*api.Forecast, error) {
		f, err := c.Forecast(ctx)
		if err == nil && f.State == api.ForecastOff {
			return nil, errors.New("the forecast is disabled on this node; set forecast.enabled on every node")
		}
		return f, err
	}, forecastTable)
}

func forecastTable(w io.Writer, f *api.Forecast) {
	if f.Notice != "" {
		fmt.Fprintln(w, f.Notice)
	}
	if f.Headroom == nil {
		return
	}
	fmt.Fprintln(w, f.Headroom.Text)
	if growth := f.Headroom.WeeklyGrowthPercent; growth != nil {
		fmt.Fprintf(w, "Connections change by %+.1f %% a week, according to %.1f days of data.\n", *growth, f.Days)
	}
	fmt.Fprintln(w, "\nLOAD\tTIME (UTC)\tCONNECTIONS\tDELIVERED/S\tRECEIVED/S\tSENT KB/S")
	row := func(name string, s api.LoadSample) {
		fmt.Fprintf(w, "%s\t%s\t%.0f\t%.0f\t%.0f\t%.0f\n", name, s.Time.UTC().Format("Mon 01-02 15:04"), s.Connections, s.Delivered, s.Received, s.WrittenBytes/1000)
	}
	if len(f.Measured) > 0 {
		row("measured", f.Measured[len(f.Measured)-1])
	}
	for _, s := range f.Expected {
		if ahead := s.Time.Sub(f.Expected[0].Time); ahead == time.Hour || ahead == 3*time.Hour || ahead == 6*time.Hour {
			row("expected", s)
		}
	}
	for _, s := range f.Peaks {
		row("daily peak", s)
	}
	if len(f.Errors) == 0 {
		fmt.Fprintln(w, "\nThere is too little data to measure the past error of the forecast.")
		return
	}
	percent := func(p *float64) string {
		if p == nil {
			return command.Dash("")
		}
		return fmt.Sprintf("%.1f %%", *p)
	}
	fmt.Fprintln(w, "\nPAST ERROR\tFORECASTS\tCONNECTIONS\tDELIVERED\tRECEIVED\tSENT")
	for _, e := range f.Errors {
		fmt.Fprintf(w, "%d h ahead\t%d\t%s\t%s\t%s\t%s\n", e.AheadSeconds/3600, e.Forecasts, percent(e.Connections), percent(e.Delivered), percent(e.Received), percent(e.WrittenBytes))
	}
}
