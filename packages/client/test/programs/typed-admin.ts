// Compiled, but never run, by command-types.test.ts.
import { type Admin, Eviction } from '@cashe/client';
import type { Member, MemberRoleName } from '@cashe/client/admin';

declare const admin: Admin;
declare const member: Member;

export const name: MemberRoleName | undefined = member.roleName;
void admin.changeSettings({ changes: { eviction: Eviction.LRU } });
void admin.changeSettings({ changes: { eviction: 'volatile-lru', reads: 'LEASE' } });
void admin.changeSettings({ changes: { eviction: 'VOLATILE_LRU' } });
void admin.getAccess().then(({ policy }) => admin.setAccess({ policy }));
// @ts-expect-error: it is not a value of this enum.
void admin.changeSettings({ changes: { eviction: 'lease' } });
// @ts-expect-error: a request has no property for the name.
void admin.changeSettings({ changes: { evictionName: 'lru' } });
// @ts-expect-error: only enums have names.
void admin.changeSettings({ changes: { defaultTtlMs: 'lru' } });
