// Command apidiff prints the incompatible changes between the Go APIs of two checkouts of a module.
//
//	apidiff OLD_DIR NEW_DIR
//
// It differs from golang.org/x/exp/cmd/apidiff in one respect. A type that an internal package defines
// and a public package exports through an alias counts as a type of the public package. Such a type
// may therefore move, and its fields and methods are compared. So does a type in a package that OLD_DIR
// does not have.
package main

import (
	"fmt"
	"go/types"
	"log"
	"os"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) != 3 {
		log.Fatal("usage: apidiff OLD_DIR NEW_DIR")
	}
	changes, err := incompatibleChanges(os.Args[1], os.Args[2])
	if err != nil {
		log.Fatal(err)
	}
	for _, c := range changes {
		fmt.Println("-", c)
	}
}

func incompatibleChanges(oldDir, newDir string) (changes []string, err error) {
	before, err := load(oldDir, isInternal)
	if err != nil {
		return nil, err
	}
	after, err := load(newDir, func(p *types.Package) bool {
		return p != nil && strings.HasPrefix(p.Path(), before.Path+"/") &&
			!slices.ContainsFunc(before.Packages, func(old *types.Package) bool { return old.Path() == p.Path() })
	})
	if err != nil {
		return nil, err
	}
	for _, c := range apidiff.ModuleChanges(before, after).Changes {
		if !c.Compatible {
			changes = append(changes, c.Message)
		}
	}
	return changes, nil
}

// load returns the public packages of the module in dir. It treats the packages that satisfy hidden as internal.
func load(dir string, hidden func(*types.Package) bool) (*apidiff.Module, error) {
	all, err := packages.Load(&packages.Config{Dir: dir, Mode: packages.LoadTypes | packages.NeedModule}, "./...")
	if err != nil {
		return nil, fmt.Errorf("load %s: %w", dir, err)
	}
	if packages.PrintErrors(all) > 0 || len(all) == 0 {
		return nil, fmt.Errorf("load %s: no packages, or packages with errors", dir)
	}
	slices.SortFunc(all, func(a, b *packages.Package) int { return strings.Compare(a.PkgPath, b.PkgPath) })
	module := &apidiff.Module{Path: all[0].Module.Path}
	for _, p := range all {
		if !hidden(p.Types) {
			adoptAliases(p.Types, hidden)
			module.Packages = append(module.Packages, p.Types)
		}
	}
	return module, nil
}

func isInternal(p *types.Package) bool {
	return p != nil && slices.Contains(strings.Split(p.Path(), "/"), "internal")
}

// adoptAliases finds each internal type that package p exports through an alias. It renames each
// such type, so that the type appears to be declared in p under the alias name.
func adoptAliases(p *types.Package, hidden func(*types.Package) bool) {
	for _, name := range p.Scope().Names() {
		obj := p.Scope().Lookup(name)
		alias, ok := obj.Type().(*types.Alias)
		if !ok || alias.Obj() != obj || !obj.Exported() {
			continue
		}
		// Follow internal aliases only. A type behind a public alias belongs to that alias's package.
		target := alias.Rhs()
		for next, ok := target.(*types.Alias); ok && hidden(next.Obj().Pkg()); next, ok = target.(*types.Alias) {
			target = next.Rhs()
		}
		if t, ok := target.(*types.Named); ok && hidden(t.Obj().Pkg()) {
			*t.Obj() = *types.NewTypeName(obj.Pos(), p, name, t)
		}
	}
}
