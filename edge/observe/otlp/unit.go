package otlp

import "strings"

// units maps the unit at the end of a Prometheus name to its UCUM code, which OTLP uses.
var units = map[string]string{"seconds": "s", "bytes": "By", "ratio": "1"}

// unitOf returns the unit of a metric, or "" for a count. Counts are not given the unit
// "1", because Prometheus exporters would then append _ratio to the name of a gauge.
func unitOf(name string) string {
	name = strings.TrimSuffix(strings.TrimSuffix(name, "_total"), "_in") // as in hawser_fabric_bytes_in_total
	return units[name[strings.LastIndexByte(name, '_')+1:]]
}
