// Package core is the machinery of package quorate: handles, tables, indexes, migrations, rights, TXN, and the export and
// repair of rows. It has no type parameters, so it is compiled once, and not again in each user's package. Keys and rows
// reach it in a Slot.
//
// Package quorate defines View, Service and Operation by Handle, Service and Operation, so the module converts
// between them at no cost, and users cannot. A defined type publishes the exported and embedded fields of its base. These
// three therefore have none.
//
// The files named migration_*.go have all that a migration does to rows. Package schema has the records of its progress, and
// the leader decides when it advances.
package core
