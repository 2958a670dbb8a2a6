// Package stored verifies that the current version opens the data directory of every release.
//
// Each archive in testdata holds a directory that a release's own binary has written, so the tests
// build no release. An archive must not change once it is committed. To add one for a new release, run:
//
//	go test -tags slow ./tests/stored -run TestDataDirectories/COMMIT -rewrite
//
// # Formats that are tested next to their code
//
//	blocks, withdrawn grants, kicks  edge/sessions/access  TestReleasedFiles
//	removals for absent nodes        edge/sessions/access  TestReleasedRemovals
//	backends on external NATS        cluster/fabric/live/sources  TestReleasedFile
//	undelivered webhook events       edge/backend/webhook  TestReleasedMark
//	encryption of ticket keys        cluster/tickets       TestReleasedKey
//	ACME certificates                cluster/acme          TestReleasedFile
//	forecast                         cluster/optional/forecast  TestReleasedFile
//	restoring a backup               cluster/backup        TestGoldenBackup
//	handover state                   actors                TestHandoverGoldenFiles
//	buckets of the history index     cluster/fabric/history/index  TestStoredFormat
//	outbox schema                    tests/outbox          TestReleasedSchema
//	Yjs documents                    edge/client/js        test/ylog.test.ts
package stored
