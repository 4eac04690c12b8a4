package core

// ScriptCache has the scripts that this process knows, for an operation whose first argument is the text of a script. Such
// a text counts once in a transaction, and travels to the leader only if the leader lacks it. The cache may drop a script at any
// time. The check of a call adds its script.
type ScriptCache interface {
	// Name returns the name that a text has in every process, and false if the cache lacks it.
	Name(text []byte) (name string, known bool)
	// Text returns the text with a name, which must not be modified, or nil.
	Text(name string) []byte
}

// RunsScripts reports whether the first argument of the operation, which may be nil, is a script.
func (o *Operation) RunsScripts() bool { return o != nil && o.info.Scripts != nil }
