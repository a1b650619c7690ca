#!/usr/bin/env bash
# packaging/test.sh PACKAGE [NEWER]: installs a package, runs three servers as its unit would, and
# upgrades to NEWER or to the same package. Runs as root on Debian, in a temporary copy of the
# system. `cargo xtask package` builds a package.
set -euo pipefail

package="$(realpath "$1")"
newer="$(realpath "${2:-$1}")"

# Continue in an overlay over this system, which is deleted afterwards.
if [ -z "${IN_COPY:-}" ]; then
    room="$(mktemp -d)"
    trap 'rm -rf "$room"' EXIT
    # shellcheck disable=SC2016
    unshare --mount --pid --fork --kill-child bash -euc '
        mount -t tmpfs room "$1"
        mkdir "$1/upper" "$1/work" "$1/root"
        mount -t overlay system -o "lowerdir=/,upperdir=$1/upper,workdir=$1/work" "$1/root"
        mount -t proc proc "$1/root/proc"
        mount --rbind /dev "$1/root/dev"
        cp "$2" "$1/root/package.deb"
        cp "$3" "$1/root/newer.deb"
        cp "$0" "$1/root/test.sh"
        IN_COPY=1 chroot "$1/root" bash /test.sh /package.deb /newer.deb' "$0" "$room" "$package" "$newer"
    exit
fi

fail() {
    echo "FAILED: $*" >&2
    tail -n 5 /s?.log >&2 || true
    exit 1
}

declare -A pids

# Runs the unit's ExecStart as its user.
run_server() {
    local unit=/lib/systemd/system/quorate.service command
    [ -e "$unit" ] || unit=/usr/lib/systemd/system/quorate.service
    command="$(sed -n 's/^ExecStart=//p' "$unit")"
    setpriv --reuid quorate --regid quorate --init-groups ${command//server.toml/$1.toml} >"/$1.log" 2>&1 &
    pids[$1]=$!
}

echo "== install"
dpkg --install "$package" >/dev/null
quorate --version
[ "$(stat -c '%U %a' /var/lib/quorate)" = "quorate 700" ] || fail "/var/lib/quorate is not private"
man -w quorate-server >/dev/null 2>&1 || [ -e /usr/share/man/man1/quorate-server.1.gz ] || fail "no man page"
if runuser -u quorate -- quorate server --config /etc/quorate/server.toml 2>/dev/null; then
    fail "the server starts without a configuration"
fi

[ -e /lib/systemd/system/quorate-agent.service ] || [ -e /usr/lib/systemd/system/quorate-agent.service ] ||
    fail "the agent has no unit"
sed -e 's|^# node|node|' -e 's|"systemctl"|"true"|' /etc/quorate/agent.toml >/agent.toml
quorate agent --check-config --config /agent.toml

[ -e /usr/share/doc/quorate/docs/guides/runbook.md ] || fail "the runbook is missing"
[ -x /usr/lib/quorate/libquorate_fence.so ] || fail "the fence is missing"
[ -e /lib/systemd/system/quorate-redis.service ] || [ -e /usr/lib/systemd/system/quorate-redis.service ] ||
    fail "redis run has no unit"
quorate redis init cache --hosts a,b,c >/dev/null
for file in agent redis; do
    [ "$(stat -c %a "/etc/quorate/$file.toml")" = 600 ] || fail "$file.toml is not private"
done

echo "== edit one file, and start three servers"
base=$((12000 + RANDOM % 7000))
cluster="" endpoints=""
for n in 1 2 3; do
    cluster+="${cluster:+,}s$n=127.0.0.1:$((base + 10 + n))/127.0.0.1:$((base + n))"
    endpoints+="${endpoints:+,}http://127.0.0.1:$((base + n))"
done
export QUORATE_ENDPOINTS="$endpoints"
for n in 1 2 3; do
    sed -e "s|^# name = .*|name = \"s$n\"|" -e "s|^# initial_cluster = .*|initial_cluster = \"$cluster\"|" \
        -e "s|^# insecure|insecure|" -e "s|^data_dir = .*|data_dir = \"/var/lib/quorate/s$n\"|" \
        -e "s|0.0.0.0:2379|127.0.0.1:$((base + n))|" -e "s|0.0.0.0:2380|127.0.0.1:$((base + 10 + n))|" \
        /etc/quorate/server.toml >"/etc/quorate/s$n.toml"
    run_server "s$n"
done
for _ in $(seq 100); do
    quorate kv put installed yes >/dev/null 2>&1 && break
    sleep 0.1
done
quorate status | head -n 8

echo "== upgrade"
echo "# mine" >>/etc/quorate/server.toml
dpkg --install --force-confold "$newer" >/dev/null
grep -q "^# mine" /etc/quorate/server.toml || fail "the configuration was replaced"
for n in 1 2 3; do
    kill "${pids[s$n]}"
    wait "${pids[s$n]}"
    run_server "s$n"
    for _ in $(seq 100); do
        curl -fsS "http://127.0.0.1:$((base + n))/readyz" >/dev/null 2>&1 && break
        sleep 0.1
    done
done
[ "$(quorate kv get installed --value-only)" = yes ] || fail "what was written is lost"

echo "== remove"
dpkg --remove quorate >/dev/null
[ -d /var/lib/quorate/s1 ] || fail "data was removed"
echo "package: passed"
