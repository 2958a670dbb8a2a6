// Package centrifugoconfig translates the configuration of Centrifugo 5 or 6 into hawser's. It reads
// the configuration file, the CENTRIFUGO_* variables and a Compose file.
//
// The result never allows a client more than the original. If a restriction has no equivalent,
// whatever it protects is closed. Every setting that has a value is either translated or named in
// a note. Notes and errors never contain values, which may be secrets.
package centrifugoconfig
