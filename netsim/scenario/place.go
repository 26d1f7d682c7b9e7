package scenario

import "math"

// Start returns the initial position of m.
func (s *Scenario) Start(m Machine) Point {
	switch m.Kind {
	case Operators:
		return s.Operators[m.Group].At
	case Bases:
		return s.position(&s.Base.Place, m.Index, s.Base.Count, m.Name)
	}
	g := &s.Fleet[m.Group]
	return s.position(&g.Place, m.Index, g.Count, m.Name)
}

// position returns the position of machine i of n. A random position depends only on the seed and
// the machine's name.
func (s *Scenario) position(p *Place, i, n int, name string) Point {
	switch {
	case p.At != nil:
		return *p.At
	case p.Area != nil:
		r := generator(s.Seed, "spot "+name, 0)
		return Point{between(p.Area.From.X, p.Area.To.X, r.Float64()), between(p.Area.From.Y, p.Area.To.Y, r.Float64()),
			between(p.Area.From.Z, p.Area.To.Z, r.Float64())}
	case p.Line != nil:
		return interpolate(p.Line.From, p.Line.To, fraction(i, n))
	case p.Grid != nil:
		rows := (n + p.Grid.Columns - 1) / p.Grid.Columns
		spot := interpolate(p.Grid.From, p.Grid.To, fraction(i/p.Grid.Columns, rows))
		spot.X = between(p.Grid.From.X, p.Grid.To.X, fraction(i%p.Grid.Columns, min(n, p.Grid.Columns)))
		return spot
	case p.Circle != nil:
		sin, cos := math.Sincos(2 * math.Pi * float64(i) / float64(n))
		c := p.Circle.Center
		return Point{c.X + p.Circle.Radius*cos, c.Y + p.Circle.Radius*sin, c.Z}
	}
	return Point{}
}

// fraction maps the index i of n items to the range 0 to 1. A single item maps to 0.
func fraction(i, n int) float64 { return float64(i) / float64(max(1, n-1)) }

func between(a, b, at float64) float64 { return a + (b-a)*at }

// interpolate returns the point that lies the given fraction of the way from a to b.
func interpolate(a, b Point, at float64) Point {
	return Point{between(a.X, b.X, at), between(a.Y, b.Y, at), between(a.Z, b.Z, at)}
}

func (p Point) plus(q Point) Point  { return Point{p.X + q.X, p.Y + q.Y, p.Z + q.Z} }
func (p Point) minus(q Point) Point { return Point{p.X - q.X, p.Y - q.Y, p.Z - q.Z} }
