name: orchard-rovers
about: Rovers drive along the rows of an orchard; wet leaves cause packet loss, and one row is behind a shed.
seed: 39
duration: 30m
world: {profile: mesh, voters: {prefer: base}}
fleet:
  - name: row
    count: 8
    model: rover-a
    labels: {site: orchard, role: spray}
    radio: wifi-mesh
    place: {line: {from: [0, 0], to: [280, 0]}}
    mobility: {patrol: {points: [[0, 0], [0, 120]], speed: 1.5}}
  - name: scout
    count: 2
    model: rover-b
    labels: {site: orchard, role: scout}
    radio: wifi-mesh
    place: {at: [140, 60]}
base: {count: 1, radio: wifi-mesh, place: {at: [140, -10]}}
operators: [{name: operator, radio: wifi-mesh, at: [120, -10]}]
releases:
  - {version: "2.0", size: 1MiB, variants: [{model: rover-a}, {model: rover-b, size: 512KiB}]}
  - {version: "2.1", size: 1MiB, shared: 70%, variants: [{model: rover-a}, {model: rover-b, size: 512KiB}]}
story:
  - after: joined
    ship:
      version: "2.1"
      install_deadline: 5m
      canary_min: 2
      soak: 30s
      waves: [30%, 60%, 100%]
      floors: [{label: role, value: spray, min_available: 6}]
faults:
  - {every: 3m, jitter: 1m, for: 40s, pick: random 3, loss: {rate: 30%, burst: 10}}
  - {at: 5m, for: 2m, partition: {y: 100}}
expect: {active: "2.1", converge_within: 28m, max_out_of_service: 3}
