package tidy

import (
	"fmt"
	"go/constant"
	"go/token"
	"go/types"
	"strings"
)

// Package apidiff compares one package at a time. If a type has moved, and an alias has taken its
// place, apidiff reports every use of the type as changed, and does not look into the type. The
// functions in this file do both comparisons for such types.

// currentAPI has the packages of this tree by their import paths.
type currentAPI map[string]*types.Package

// lookup returns what the name of a released declaration stands for now, or nil.
func (api currentAPI) lookup(o types.Object) types.Object {
	if o.Pkg() == nil {
		return o // a predeclared name
	}
	if p := api[o.Pkg().Path()]; p != nil {
		return p.Scope().Lookup(o.Name())
	}
	return nil
}

// onlyTypesMoved reports whether a message of apidiff about a released package names a declaration
// whose type is still the same, apart from aliases.
func (api currentAPI) onlyTypesMoved(p *types.Package, message string) bool {
	subject, _, isChange := strings.Cut(message, ": changed from ")
	name, member, isMember := strings.Cut(strings.NewReplacer("(", "", "*", "", ")", "").Replace(subject), ".")
	was := p.Scope().Lookup(name)
	if !isChange || was == nil {
		return false
	}
	is := api.lookup(was)
	if isMember && is != nil {
		was, is = memberOf(was, member), memberOf(is, member)
	}
	return api.sameObject(was, is)
}

// changedMembers returns the incompatible changes within a released type that has moved.
func (api currentAPI) changedMembers(was types.Object) (changes []string) {
	named, isNamed := was.Type().(*types.Named)
	is, _ := api.lookup(was).(*types.TypeName)
	if !isNamed || named.Obj() != was || is == nil || !is.IsAlias() {
		return nil
	}
	var members []types.Object
	for m := range named.Methods() {
		members = append(members, m)
	}
	if s, ok := named.Underlying().(*types.Struct); ok {
		for f := range s.Fields() {
			members = append(members, f)
		}
	} else if !api.sameType(named.Underlying(), is.Type().Underlying()) {
		changes = append(changes, fmt.Sprintf("%s: changed from %s to %s", was.Name(), named.Underlying(), is.Type().Underlying()))
	}
	for _, m := range members {
		if m.Exported() && !api.sameObject(m, memberOf(is, m.Name())) {
			changes = append(changes, fmt.Sprintf("%s.%s: removed or changed", was.Name(), m.Name()))
		}
	}
	return changes
}

// memberOf returns an exported field or method of a type, or nil.
func memberOf(typeName types.Object, name string) types.Object {
	member, _, _ := types.LookupFieldOrMethod(typeName.Type(), true, nil, name)
	return member
}

func (api currentAPI) sameObject(was, is types.Object) bool {
	if was == nil || is == nil || fmt.Sprintf("%T", was) != fmt.Sprintf("%T", is) || !api.sameType(was.Type(), is.Type()) {
		return false
	}
	c, isConstant := was.(*types.Const)
	return !isConstant || constant.Compare(c.Val(), token.EQL, is.(*types.Const).Val())
}

// sameType reports whether the source text of a released type denotes the type `is` now.
func (api currentAPI) sameType(was, is types.Type) bool {
	is = types.Unalias(is)
	switch was := types.Unalias(was).(type) {
	case *types.Named:
		if was.TypeArgs().Len() == 0 {
			now := api.lookup(was.Obj())
			return now != nil && types.Identical(now.Type(), is)
		}
	case *types.Pointer:
		is, ok := is.(*types.Pointer)
		return ok && api.sameType(was.Elem(), is.Elem())
	case *types.Slice:
		is, ok := is.(*types.Slice)
		return ok && api.sameType(was.Elem(), is.Elem())
	case *types.Map:
		is, ok := is.(*types.Map)
		return ok && api.sameType(was.Key(), is.Key()) && api.sameType(was.Elem(), is.Elem())
	case *types.Signature:
		is, ok := is.(*types.Signature)
		return ok && was.Variadic() == is.Variadic() && api.sameTuple(was.Params(), is.Params()) && api.sameTuple(was.Results(), is.Results())
	}
	return was.String() == is.String()
}

func (api currentAPI) sameTuple(was, is *types.Tuple) bool {
	for i := range min(was.Len(), is.Len()) {
		if !api.sameType(was.At(i).Type(), is.At(i).Type()) {
			return false
		}
	}
	return was.Len() == is.Len()
}
