// Package keyuse records when each API key was last used on any node of the cluster.
//
// Each node announces its recent uses to the others once a minute and when it stops, and collects the
// records of the others when it starts. The records therefore outlive any single node, but they are not
// stored on disk. [Tracker.Collect] also fetches the uses that have not been announced yet.
//
// The package starts no goroutines that outlive a call. It keeps the maxKeys most recently used keys.
package keyuse
