// Package recorded opens what the clusters of a user's service have stored under each release from v0.7.0 on: totals, indexes with
// several keys, hidden fields, and a standby beside three voters. Package cli has the recordings of the key-value service.
//
// A recording is testdata/RELEASE.zip, and never changes. It has the four data directories after kill -9, a backup, the scheduled
// backups with their archived log, and the exported rows. To record a new release, run
//
//	go test -tags=long ./internal/test/recorded -run Record -record
package recorded
