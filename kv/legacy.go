package kv

import "github.com/quorate/quorate/internal/text/glob"

// Legacy(v0.1.0): this file has the names of that release that later releases replaced. They stay, so that its programs
// compile. An Executor never calls these methods Check, not even for a struct that embeds one of the types: see
// quorate.Checker.

// Match reports whether a Redis glob pattern matches all of key.
//
// Deprecated: Use Scan.Pattern.
func Match(pattern, key []byte) bool { return glob.Match(pattern, key) }

// Check calls Validate.
//
// Deprecated: Use Validate.
func (a Append) Check() error { return a.Validate() }

// Check calls Validate.
//
// Deprecated: Use Validate.
func (c Cas) Check() error { return c.Validate() }

// Check calls Validate.
//
// Deprecated: Use Validate.
func (c Copy) Check() error { return c.Validate() }

// Check calls Validate.
//
// Deprecated: Use Validate.
func (d Delete) Check() error { return d.Validate() }

// Check calls Validate.
//
// Deprecated: Use Validate.
func (e Exists) Check() error { return e.Validate() }

// Check calls Validate.
//
// Deprecated: Use Validate.
func (e Expire) Check() error { return e.Validate() }

// Check calls Validate.
//
// Deprecated: Use Validate.
func (f Flush) Check() error { return f.Validate() }

// Check calls Validate.
//
// Deprecated: Use Validate.
func (g Get) Check() error { return g.Validate() }

// Check calls Validate.
//
// Deprecated: Use Validate.
func (g GetDel) Check() error { return g.Validate() }

// Check calls Validate.
//
// Deprecated: Use Validate.
func (g GetEx) Check() error { return g.Validate() }

// Check calls Validate.
//
// Deprecated: Use Validate.
func (g GetPut) Check() error { return g.Validate() }

// Check calls Validate.
//
// Deprecated: Use Validate.
func (i Inc) Check() error { return i.Validate() }

// Check calls Validate.
//
// Deprecated: Use Validate.
func (i IncFloat) Check() error { return i.Validate() }

// Check calls Validate.
//
// Deprecated: Use Validate.
func (l Length) Check() error { return l.Validate() }

// Check calls Validate.
//
// Deprecated: Use Validate.
func (m MDelete) Check() error { return m.Validate() }

// Check calls Validate.
//
// Deprecated: Use Validate.
func (m MGet) Check() error { return m.Validate() }

// Check calls Validate.
//
// Deprecated: Use Validate.
func (m MPut) Check() error { return m.Validate() }

// Check calls Validate.
//
// Deprecated: Use Validate.
func (n Number) Check() error { return n.Validate() }

// Check calls Validate.
//
// Deprecated: Use Validate.
func (p Persist) Check() error { return p.Validate() }

// Check calls Validate.
//
// Deprecated: Use Validate.
func (p Put) Check() error { return p.Validate() }

// Check calls Validate.
//
// Deprecated: Use Validate.
func (r Range) Check() error { return r.Validate() }

// Check calls Validate.
//
// Deprecated: Use Validate.
func (r Rename) Check() error { return r.Validate() }

// Check calls Validate.
//
// Deprecated: Use Validate.
func (s Scan) Check() error { return s.Validate() }

// Check calls Validate.
//
// Deprecated: Use Validate.
func (s SetRange) Check() error { return s.Validate() }

// Check calls Validate.
//
// Deprecated: Use Validate.
func (s Size) Check() error { return s.Validate() }

// Check calls Validate.
//
// Deprecated: Use Validate.
func (t TTL) Check() error { return t.Validate() }

// Check calls Validate.
//
// Deprecated: Use Validate.
func (v Version) Check() error { return v.Validate() }
