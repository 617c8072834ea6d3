// The pool of connections. It follows the PEM files, and spreads connections over a name's addresses.

import { X509Certificate } from "node:crypto";
import dns from "node:dns";
import { readFileSync, statSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import type { LookupFunction } from "node:net";
import { resolve } from "node:path";
import { createSecureContext, type SecureContext } from "node:tls";

import type { ClientOptions, Logger } from "./types.js";

export function newAgent(secure: boolean, options: ClientOptions, logger: Logger): http.Agent {
    const pool = { keepAlive: true, noDelay: true, lookup: roundRobin() };
    if (!secure) return new http.Agent(pool);
    const agent = new https.Agent({ ...pool, rejectUnauthorized: true, maxCachedSessions: 0 });
    const [context, connect] = [presentContext(options, logger), agent.createConnection.bind(agent)];
    agent.createConnection = (target, done) => connect(Object.assign(target, { secureContext: context() }), done);
    return agent;
}

/** Each connection begins with a name's next address, because a frozen replica still accepts connections. */
function roundRobin(): LookupFunction {
    const turns = new Map<string, number>();
    return (host, options, done) => {
        const turn = turns.get(host) ?? 0;
        turns.set(host, turn + 1);
        dns.lookup(host, { ...options, all: true }, (error, found) => {
            if (error) {
                done(error, "");
                return;
            }
            // A name server may rotate its answer too, and so undo the turn.
            found.sort((one, other) => one.family - other.family || one.address.localeCompare(other.address));
            found.push(...found.splice(0, turn % found.length));
            done(null, options.all ? found : (found[0]?.address ?? ""), found[0]?.family);
        });
    };
}

/** A file that is missing or half written leaves the last good one in use. */
function presentContext({ ca, caFile, identity, identityFile }: ClientOptions, logger: Logger): () => SecureContext {
    const [authority, own] = [source(ca, caFile), source(identity, identityFile)];
    const files = [authority, own].filter((each) => typeof each === "string");
    const versionNow = (): string => files.map((file) => statSync(file)).map(({ ino, ctimeMs, size }) => [ino, ctimeMs, size]).join();
    const load = (): SecureContext => {
        const [trusted, key] = [authority, own].map((each) => (typeof each === "string" ? readFileSync(each) : each));
        return createSecureContext({ ca: trusted ?? authoritiesIn(key), key, cert: key });
    };
    let [version, context] = [versionNow(), load()];
    return () => {
        try {
            const now = versionNow();
            if (now !== version) [version, context] = [now, load()];
        } catch (error) {
            logger.warn(`assize: cannot read the new certificates, and keeps the old ones: ${String(error)}`);
        }
        return context;
    };
}

/** Returns a path, or the PEM itself. */
function source(content: string | Uint8Array | undefined, file: string | undefined): string | Buffer | undefined {
    if (content === undefined) return file === undefined ? undefined : resolve(file);
    if (file !== undefined) throw new TypeError("give a PEM's content or its file, not both");
    return typeof content === "string" && !content.includes("-----BEGIN") ? resolve(content) : Buffer.from(content);
}

/** Without any, Node trusts its own list. */
function authoritiesIn(identity: Buffer | undefined): string[] | undefined {
    const certificates = identity?.toString().match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g) ?? [];
    const authorities = certificates.filter((certificate) => new X509Certificate(certificate).ca);
    return authorities.length > 0 ? authorities : undefined;
}
