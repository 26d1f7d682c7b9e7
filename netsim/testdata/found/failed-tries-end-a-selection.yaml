name: failed-tries-end-a-selection
about: >
  cart-2 has its own build. After more failed tries on cart-1 than an order lists, cart-2 returned to the active release
  (update-lasts).
duration: 10m
until_stable: true
fleet: [{name: cart, count: 2}]
world: {voters: {count: 1}}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 8KiB}
  - {version: "1.2", size: 8KiB, behaviour: crash-at-start}
story:
  - {after: joined, ship: {version: "1.1", only: cart-2, soak: 2s, min_healthy: 2s}}
  - {after: done 1.1 + 5s, ship: {version: "1.2", only: cart-1, tries: 22}}
