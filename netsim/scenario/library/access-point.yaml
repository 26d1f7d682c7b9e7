name: access-point
about: Twelve robots on one access point download from a wired base station, so that each copy crosses the air about once.
seed: 154
duration: 20m
fleet: [{name: cart, count: 12, radio: wifi}]
base: {count: 1}
releases:
  - {version: "1.0", size: 64KiB}
  - {version: "1.1", size: 8MiB}
story:
  - {after: joined + 30s, ship: {version: "1.1"}}
expect: {active: "1.1", airtime_ratio: 1.2}
