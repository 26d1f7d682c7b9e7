name: three-hop-mesh
about: A hundred robots on a mesh that is three hops wide download 16 MiB, mostly from their direct neighbours.
seed: 155
duration: 2h
world: {profile: mesh}
fleet:
  # A hop covers about 120 m without loss, and the diagonal is 339 m.
  - {name: rover, count: 100, radio: wifi-mesh, place: {grid: {from: [0, 0], to: [240, 240], columns: 10}}}
operators: [{name: operator, radio: wifi-mesh}]
releases:
  - {version: "1.0", size: 64KiB, installed: true}
  - {version: "1.1", size: 16MiB}
story:
  - {after: joined + 30s, ship: {version: "1.1"}}
expect: {active: "1.1", airtime_ratio: 1.5}
