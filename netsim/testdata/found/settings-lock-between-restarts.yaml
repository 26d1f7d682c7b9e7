name: settings-lock-between-restarts
about: New settings restarted programs one after another, so the second was restarted although its update lock had closed meanwhile (lock-respected).
world: {voters: {count: 1}}
fleet: [{name: cart, count: 2, device: {switch: 3s}}]
releases:
  - {version: "1.0", size: 4KiB}
  - {version: "1.0", size: 4KiB, component: nav}
  - {version: "1", component: fleet-config, settings: [{name: ID, value: "{n}"}]}
story: [{after: joined, ship: {version: fleet-config/1, first: cart-2, waves: [100%]}}]
faults: [{when: trial fleet-config/1 on cart-2 + 1s, for: 10s, pick: cart-2, hold_lock: {}}]
expect: {active: fleet-config/1}
