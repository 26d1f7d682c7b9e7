name: one-bad-model
about: A release fails on only one model; every model has a canary, so the failure is detected immediately.
seed: 19
duration: 12m
fleet:
  - {name: quad, count: 6, model: quad-a}
  - {name: hexa, count: 3, model: hexa-b}
releases:
  - {version: "1.0", variants: [{model: quad-a}, {model: hexa-b, size: 1536KiB}]}
  - {version: "1.1", shared: 50%, behaviour: fails-on hexa-b, variants: [{model: quad-a}, {model: hexa-b, size: 1536KiB}]}
story:
  - {after: joined, ship: {version: "1.1", canary_min: 2}}
expect: {active: "1.0", reverted: "1.1", max_out_of_service: 2}
