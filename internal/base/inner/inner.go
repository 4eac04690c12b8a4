// Package inner lets a public type have methods that only the packages of this module can call.
//
// The public type embeds a Part under an unexported alias. The Part holds a value of an unexported type, which has the methods:
//
//	type Node struct{ innerPart }
//	type innerPart = inner.Part[innerNode]
//	type innerNode struct{ *Node }
//
//	func (n innerNode) Voters() int
//
// A sibling package calls inner.Of(n).Voters(). Other programs cannot import this package, so the methods are no API.
package inner

// Part holds the value with the inner methods of the type that embeds it.
type Part[T any] struct{ methods T }

// With returns the Part that holds a value.
func With[T any](methods T) Part[T] { return Part[T]{methods} }

func (p Part[T]) inner() T { return p.methods }

func (p Part[T]) innerAny() any { return p.methods }

// Of returns the value with the inner methods of an owner.
func Of[T any](owner interface{ inner() T }) T { return owner.inner() }

// As returns an owner as the interface T, or else its inner methods. It reports whether either implements T.
func As[T any](owner any) (found T, ok bool) {
	if found, ok = owner.(T); ok {
		return found, true
	}
	if part, has := owner.(interface{ innerAny() any }); has {
		found, ok = part.innerAny().(T)
	}
	return found, ok
}

func (p *Part[T]) set(methods T) { p.methods = methods }

// Set replaces the value in the Part of an owner. It lets a sibling package add to a public Config what is no API.
func Set[T any](owner interface{ set(T) }, methods T) { owner.set(methods) }
