name: slow-computers
about: Half of the robots hash and write very slowly, and another robot is thermally throttled.
seed: 14
duration: 15m
fleet:
  - {name: pi, count: 5, model: pi-zero, device: {hash: 8MiB, flash: 2MiB, slow: 4, boot: 30s}}
  - {name: jetson, count: 5, model: jetson}
releases:
  - {version: "1.0", size: 2MiB, variants: [{model: pi-zero, size: 512KiB}, {model: jetson}]}
  - {version: "1.1", size: 2MiB, shared: 50%, variants: [{model: pi-zero, size: 512KiB}, {model: jetson}]}
story:
  - {after: joined, ship: {version: "1.1", canary_min: 2, waves: [50%, 100%]}}
faults:
  - {from: 1m, for: 5m, pick: random 1 of model=jetson, slow_cpu: {factor: 20}}
expect: {active: "1.1", converge_within: 14m}
