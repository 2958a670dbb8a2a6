// Package dialects serves the client protocols of other products on a node.
package dialects
