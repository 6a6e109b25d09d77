# Keys that Engine 20.10 does not store, or that need a plugin or Windows.
version: "3.13"
services:
  web:
    image: box:1
    oom_score_adj: 100
    secrets: [vault]
    healthcheck: {test: "true", start_interval: 2s}
    volumes:
      - {type: volume, source: shared, target: /data, volume: {subpath: tenant-a}}
      - {type: cluster, source: disk, target: /disk}
      - {type: cluster, source: "group:fast", target: /fast}
      - {type: image, source: "box:1", target: /image}
      - {type: npipe, source: '\\.\pipe\engine', target: '\\.\pipe\engine'}
      - {type: bind, source: 'C:\logs', target: 'C:\app\logs'}
      - 'C:\site:C:\app\site:ro'
      - 'D:\mail:C:\app\mail'
secrets:
  vault: {driver: vault, driver_opts: {path: shop}}
volumes:
  shared:
  disk:
    x-cluster-spec:
      group: fast
      availability: active
      access_mode: {scope: single, sharing: none, block_volume: {}, mount_volume: {fs_type: ext4, mount_flags: [noatime]}}
      accessibility_requirements: {requisite: [{segments: {zone: a}}], preferred: [{segments: {zone: b}}]}
      capacity_range: {required_bytes: 1G, limit_bytes: 2G}
