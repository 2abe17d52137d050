export { policyMessage, policyOf } from '@cashe/codec';
