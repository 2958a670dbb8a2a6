// Package statev1 contains the records in which the keys of state channels are stored. The
// code is generated from log.proto.
package statev1
