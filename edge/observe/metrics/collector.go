package metrics

import (
	_ "embed"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// helpFile has a line with the name and the help text of each metric that is declared on a field.
// TestHelp generates it from the comments of those fields.
//
//go:embed help.txt
var helpFile string

var helpTexts = sync.OnceValue(func() map[string]string {
	all := map[string]string{}
	for line := range strings.Lines(helpFile) {
		name, text, _ := strings.Cut(strings.TrimSpace(line), " ")
		all[name] = text
	}
	return all
})

// Register exports the metrics that are declared on the fields of S, which is a struct or a slice of
// structs. It calls read once for each scrape. See the package comment for the tags.
func Register[S any](r prometheus.Registerer, read func() S) { r.MustRegister(newCollector(read)) }

type collector struct {
	read     func() reflect.Value
	descs    []*prometheus.Desc
	exporter exporter
}

// An exporter sends the series that a value contains. The labels come from the enclosing structs.
type exporter func(v reflect.Value, labels []string, out chan<- prometheus.Metric)

func newCollector[S any](read func() S) *collector {
	c := &collector{read: func() reflect.Value { return reflect.ValueOf(read()) }}
	t := reflect.TypeFor[S]()
	if t.Kind() == reflect.Interface { // read must always return the same type
		t = c.read().Type()
	}
	c.exporter = c.compile(t, nil)
	return c
}

// Describe implements prometheus.Collector.
func (c *collector) Describe(out chan<- *prometheus.Desc) {
	for _, d := range c.descs {
		out <- d
	}
}

// Collect implements prometheus.Collector.
func (c *collector) Collect(out chan<- prometheus.Metric) { c.exporter(c.read(), nil, out) }

// compile returns the exporter for a struct or a slice. It panics if a declaration is invalid.
func (c *collector) compile(t reflect.Type, labelNames []string) exporter {
	if t.Kind() == reflect.Slice {
		element := c.compile(t.Elem(), labelNames)
		return func(v reflect.Value, labels []string, out chan<- prometheus.Metric) {
			for i := range v.Len() {
				element(v.Index(i), labels, out)
			}
		}
	}
	var labelFields []int
	for f := range t.Fields() {
		if label := f.Tag.Get("label"); label != "" && f.Tag.Get("metric") == "" {
			labelFields, labelNames = append(labelFields, f.Index[0]), append(slices.Clip(labelNames), label)
		}
	}
	fields := map[int]exporter{}
	for f := range t.Fields() {
		if name := f.Tag.Get("metric"); name == "*" {
			fields[f.Index[0]] = c.compile(f.Type, labelNames)
		} else if name != "" {
			fields[f.Index[0]] = c.compileMetric(name, f, labelNames)
		}
	}
	return func(v reflect.Value, labels []string, out chan<- prometheus.Metric) {
		for _, i := range labelFields {
			labels = append(slices.Clip(labels), v.Field(i).String())
		}
		for i, export := range fields {
			export(v.Field(i), labels, out)
		}
	}
}

func (c *collector) compileMetric(name string, f reflect.StructField, labelNames []string) exporter {
	kind, t := prometheus.GaugeValue, f.Type
	if strings.HasSuffix(name, "_total") {
		kind = prometheus.CounterValue
	}
	var fixed prometheus.Labels
	if label, value, isFixed := strings.Cut(f.Tag.Get("label"), "="); isFixed {
		fixed = prometheus.Labels{label: value}
	} else if t.Kind() == reflect.Map {
		labelNames, t = append(slices.Clip(labelNames), label), t.Elem()
	}
	desc, number := prometheus.NewDesc(name, helpTexts()[name], labelNames, fixed), numberOf(t)
	c.descs = append(c.descs, desc)
	return func(v reflect.Value, labels []string, out chan<- prometheus.Metric) {
		if v.Kind() != reflect.Map {
			out <- prometheus.MustNewConstMetric(desc, kind, number(v), labels...)
			return
		}
		for key, value := range v.Seq2() {
			out <- prometheus.MustNewConstMetric(desc, kind, number(value),
				append(slices.Clip(labels), key.String())...)
		}
	}
}

// numberOf returns the function that converts values of type t to base units.
func numberOf(t reflect.Type) func(reflect.Value) float64 {
	float := reflect.TypeFor[float64]()
	switch {
	case t == reflect.TypeFor[time.Duration]():
		return func(v reflect.Value) float64 { return time.Duration(v.Int()).Seconds() }
	case t == reflect.TypeFor[time.Time]():
		return func(v reflect.Value) float64 { return float64(max(v.Interface().(time.Time).Unix(), 0)) }
	case t.Kind() == reflect.Bool:
		return func(v reflect.Value) float64 {
			if v.Bool() {
				return 1
			}
			return 0
		}
	case t.ConvertibleTo(float):
		return func(v reflect.Value) float64 { return v.Convert(float).Float() }
	}
	panic(fmt.Sprintf("metrics: a field of type %v cannot be a metric", t))
}
