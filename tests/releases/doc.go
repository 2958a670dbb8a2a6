// Package releases tests upgrades from earlier releases and compatibility with them.
package releases
