// Package freezecmd implements "starling freeze".
package freezecmd
