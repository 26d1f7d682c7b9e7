package lockfile

import (
	"errors"
	"fmt"

	"golang.org/x/mod/modfile"
)

// readGo reads go.mod, which lists the version of every module in a build. go.sum is unsuitable
// because it also lists modules that were only considered.
func readGo(f *File, _ string, text []byte) error {
	mod, err := modfile.Parse("go.mod", text, nil)
	if list := (modfile.ErrorList{}); errors.As(err, &list) && len(list) > 0 {
		return fmt.Errorf("line %d: %w", list[0].Pos.Line, list[0].Err)
	} else if err != nil {
		return err
	}
	if mod.Module == nil {
		return errors.New("the file has no module directive")
	}
	for _, r := range mod.Require {
		var by *modfile.Replace
		for _, x := range mod.Replace { // a version-specific replacement overrides a general one
			if x.Old.Path == r.Mod.Path && (x.Old.Version == r.Mod.Version || x.Old.Version == "" && by == nil) {
				by = x
			}
		}
		switch {
		case by == nil:
			f.add(r.Mod.Path, r.Mod.Version)
		case by.New.Version == "":
			f.add(r.Mod.Path, "a local directory")
		case by.New.Path == r.Mod.Path:
			f.add(r.Mod.Path, by.New.Version)
		default:
			f.add(r.Mod.Path, by.New.Path+" "+by.New.Version)
		}
	}
	return nil
}
