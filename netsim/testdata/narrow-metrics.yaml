name: narrow-metrics
about: Twelve robots on one radio of 200 kbit/s take a release whose plan watches eight metrics; without the line "metrics" of the plan it shows what they cost.
seed: 5
duration: 3h
world: {profile: narrow}
fleet: [{name: cart, count: 12, radio: xbee-900}]
operators: [{name: operator, radio: xbee-900}]
metrics: [{name: m1}, {name: m2}, {name: m3}, {name: m4}, {name: m5}, {name: m6}, {name: m7}, {name: m8}]
releases:
  - {version: "3.0", size: 16KiB, installed: true}
  - {version: "3.1", size: 64KiB}
story:
  - after: joined + 10m
    ship:
      version: "3.1"
      waves: [50%, 100%]
      watch: 10m
      metrics: [m1, m2, m3, m4, m5, m6, m7, m8]
expect: {active: "3.1"}
