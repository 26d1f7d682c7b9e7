name: hotfix-hundred
about: A hotfix replaces a release that is soaking on a hundred carts, and runs on its canaries within seconds.
seed: 81
duration: 15m
fleet: [{name: cart, count: 100}]
releases:
  - {version: "1.0", size: 256KiB}
  - {version: "1.1", size: 4MiB}
  - {version: "1.2", size: 4MiB, shared: 95%}
story:
  - {after: joined, ship: {version: "1.1", waves: [100%], final_soak: 24h}}
  - {after: soak 1.1 + 2m, ship: {version: "1.2", replace: true, waves: [100%]}}
expect: {active: "1.2"}
