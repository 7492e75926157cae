package metadata

import "github.com/google/btree"

// tree holds a *btree.BTreeG[T], which neither its field nor a method names. The compiler instantiates
// all generic types that an imported type can reach, again in each importing package. For the trees of
// an [Image] that would be about 500 functions, in most packages of this module.
type tree[T any] struct{ btree any }

// treeDegree was not tuned; 16 keeps a node within a few cache lines.
const treeDegree = 16

func newTree[T any](less func(a, b T) bool) tree[T] { return tree[T]{btree.NewG(treeDegree, less)} }

func btreeOf[T any](t tree[T]) *btree.BTreeG[T] { return t.btree.(*btree.BTreeG[T]) }

// cloneOf returns a copy of a tree that the caller goes on changing.
func cloneOf[T any](t tree[T]) tree[T] { return tree[T]{btreeOf(t).Clone()} }

// copyOf returns a copy of a tree that other goroutines may be reading and copying. BTreeG.Clone
// writes to its receiver, to mark the tree's nodes as shared. This would be a data race here, so
// copyOf clones a shallow copy of the tree. The original does not need the mark, since an image's
// trees never change.
func copyOf[T any](t tree[T]) tree[T] {
	shallow := *btreeOf(t)
	return tree[T]{shallow.Clone()}
}
