name: day
about: A day in a field, to be recorded. A good release, a split, a robot without power, a release that drives worse and is taken back, a freeze.
seed: 24
duration: 24h
to_the_end: true
world: {profile: narrow}
fleet:
  - {name: weeder, count: 8, radio: wifi-mesh, range: 250, place: {grid: {from: [20, 20], to: [380, 140], columns: 4}}}
  - {name: cart, count: 4, radio: wifi-mesh, range: 250, place: {line: {from: [50, 200], to: [290, 200]}}, mobility: {waypoints: [{at: 8h, to: [110, 230]}, {at: 16h, to: [80, 80]}, {at: 23h, to: [50, 200]}]}}
operators: [{name: laptop, radio: wifi-mesh, range: 250, at: [200, -20]}]
metrics: [{name: path_error_m, usual: 0.12, every: 1m}]
releases:
  - {version: "1.0", size: 64KiB}
  - {version: "1.1", size: 2MiB, changes: [{metric: path_error_m, times: 0.8}]}
  - {version: "1.2", size: 2MiB, shared: 50%, changes: [{metric: path_error_m, times: 2}]}
story:
  - {at: 1h, ship: {version: "1.1", canary_min: 2, waves: [50%, 100%], watch: 30m, wave_watch: 15m, final_watch: 30m, metrics: [path_error_m]}}
  - {at: 8h, ship: {version: "1.2", canary_min: 2, waves: [50%, 100%], watch: 30m, wave_watch: 15m, final_watch: 30m, metrics: [path_error_m]}}
  - {after: held 1.2 + 10m, rollback: {reason: it drives worse}}
  - {at: 11h, halt: people are in the field}
  - {at: 12h, clear: the field is empty}
  - {at: 14h, leave: laptop}
  - {at: 23h, return: laptop}
faults:
  - {when: wave 1.1, pick: weeder-7, power_cut: {restart: 40m}}
  - {at: 5h, for: 45m, partition: {x: 250}}
expect: {active: "1.1", reverted: ["1.2"]}
