name: settings-fail-before-commit
about: The program failed its probes a second before its new settings committed. The settings missed that, and the next release was blamed (blamed-for-its-own).
world: {voters: {count: 1}}
fleet: [{name: cart, count: 2}]
releases:
  - {version: "1.0", size: 4KiB, installed: true}
  - {version: "1.1", size: 4KiB}
  - version: "1"
    component: fleet-config
    settings: [{name: SPEED, value: "2", behaviour: unhealthy-after 2s}]
story:
  - {after: joined + 5s, ship: {version: fleet-config/1, first: cart-2, soak: 20s}}
  - {after: trial fleet-config/1, ship: {version: "1.1", waves: [100%], first: cart-2}}
expect: {active: "1.1", reverted: fleet-config/1}
